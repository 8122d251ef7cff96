//! Channels and promotions.

use crate::display::output::{Page, Tone, View, cell, table};
use crate::display::table::{NONE, or_none, short_time, with_groups};
use crate::display::view::{ChannelView, List, PromotionView};

/// Digest digits shown in tables.
const DIGEST_DIGITS: usize = 12;

impl View for List<ChannelView> {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no channels yet; `rollcall channel create NAME` makes one".to_owned();
        }
        let rows = self.items.iter().flat_map(|channel| {
            let releases = channel.releases.iter().map(|release| {
                let digest =
                    release.digest.as_deref().map_or(NONE, |digest| digest.get(..DIGEST_DIGITS).unwrap_or(digest));
                [
                    cell(&channel.name, Tone::Plain),
                    cell(with_groups(&release.ident, &release.groups), Tone::Plain),
                    cell(digest, Tone::Dim),
                    cell(short_time(release.promoted_at.as_deref()), Tone::Dim),
                ]
            });
            let mut rows: Vec<_> = releases.collect();
            if rows.is_empty() {
                rows.push([&channel.name, NONE, NONE, NONE].map(|text| cell(text, Tone::Plain)));
            }
            rows
        });
        table(page, ["CHANNEL", "RELEASE", "DIGEST", "PROMOTED (UTC)"], &["DIGEST", "PROMOTED (UTC)"], rows)
    }
}

impl PromotionView {
    /// The releases of the request.
    pub fn idents(&self) -> impl Iterator<Item = &String> {
        [&self.ident].into_iter().chain(&self.more_idents)
    }

    /// A line for each group that follows the channel, and for each rollout that the change has touched.
    pub fn lines(&self, is_watched: bool) -> Vec<String> {
        let mut lines = Vec::new();
        // "Halted" does not say that a rollout goes back.
        let ended = self.effects.iter().filter(|effect| effect.kind == "ended");
        let ended = ended.filter_map(|effect| effect.rollout_id.as_ref());
        let mut named: Vec<&str> =
            ended.filter(|id| self.stopped_rollout_ids.contains(id)).map(String::as_str).collect();
        for follower in &self.followers {
            let group = &follower.group;
            // A target names its configuration after an `@`.
            let is_promoted = |target: &str| self.idents().any(|ident| target.split('@').next() == Some(ident));
            lines.push(match &follower.target {
                Some(target) if is_promoted(target) => format!("{group} moves to {target}"),
                Some(target) => format!("{group} moves to {target} instead, the channel's highest usable release"),
                None => format!("{group} stays: {}", or_none(follower.detail.as_deref())),
            });
            lines.extend(follower.start.notes("  its rollout"));
            named.extend(follower.rollout_id.iter().flat_map(|id| follower.start.named(id)));
        }
        // A follower's line says why its rollout has not started.
        for effect in
            self.effects.beside(&named).filter(|effect| effect.kind != "not_started" || self.followers.is_empty())
        {
            lines.push(effect.text.clone());
        }
        for id in self.started_rollout_ids.iter().filter(|_| !is_watched) {
            lines.push(format!("started rollout {id}; `rollcall rollout status {id} --watch` shows it"));
        }
        for id in &self.stopped_rollout_ids {
            lines.push(format!("halted rollout {id}; `rollcall rollout status {id}` shows its state"));
        }
        lines
    }
}
