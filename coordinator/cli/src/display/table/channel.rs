//! Channels and promotions.

use crate::display::output::{Page, Tone, View, cell, table};
use crate::display::table::{NONE, or_none, short_time, with_groups};
use crate::display::view::{At, ChannelView, List, PromotionView};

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

impl View for At<PromotionView> {
    fn to_table(&self, _: &Page) -> String {
        let promotion = &self.item;
        let mut lines = Vec::new();
        for follower in &promotion.followers {
            let group = &follower.group;
            match &follower.target {
                Some(target) => lines.push(format!("{group} moves to {target}")),
                None => lines.push(format!("{group} stays: {}", or_none(follower.detail.as_deref()))),
            }
            lines.extend(follower.start.notes("  its rollout"));
        }
        for id in &promotion.started_rollout_ids {
            lines.push(format!("started rollout {id}; `rollcall rollout status {id} --watch` shows it"));
        }
        for id in &promotion.stopped_rollout_ids {
            lines.push(format!("halted rollout {id}; `rollcall rollout status {id}` shows its state"));
        }
        lines.join("\n")
    }
}
