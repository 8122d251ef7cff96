//! Snapshots and recovered clusters.

use crate::display::output::{Page, Tone, View, key_values};
use crate::display::table::{or_none, short_time};
use crate::display::view::{MissingReleaseView, RefoundedView, SavedSnapshotView, SnapshotView};

impl View for SnapshotView {
    fn to_table(&self, page: &Page) -> String {
        key_values(
            page,
            [
                ("file", self.file.clone()),
                ("whole", Tone::Good.paint(&format!("yes: {} bytes, checksums are right", self.bytes))),
                ("cluster", or_none(self.cluster_id.as_deref()).to_owned()),
                ("covers", format!("up to revision {} (term {})", self.revision, self.term)),
                ("as of", format!("{} (feature level {})", short_time(self.now_at.as_deref()), self.feature_level)),
                ("voters", self.voter_peer_ids.join(", ")),
                ("learners", self.learner_peer_ids.join(", ")),
                ("state", self.counts_text()),
                ("history", self.history_text()),
                ("audit chain", self.audit_text()),
                ("begins at", self.audit.anchor_hash.clone().unwrap_or_default()),
                ("ends at", self.audit.head_hash.clone()),
            ],
        )
    }
}

impl SnapshotView {
    fn counts_text(&self) -> String {
        let counts = &self.counts;
        let parts = [
            (counts.peers, "peers"),
            (counts.groups, "groups"),
            (counts.nodes, "nodes"),
            (counts.channels, "channels"),
            (counts.rollouts, "rollouts"),
            (counts.tokens, "tokens"),
        ];
        parts.map(|(count, what)| format!("{count} {what}")).join(", ")
    }

    fn history_text(&self) -> String {
        let history = &self.history;
        match history.first_revision.zip(history.last_revision) {
            Some((first, last)) => format!("{} records, from revision {first} to {last}", history.record_count),
            None => format!("no records after revision {}", history.floor_revision),
        }
    }

    fn audit_text(&self) -> String {
        let audit = &self.audit;
        match (audit.anchor_revision, audit.broken_revision) {
            (Some(anchor), _) => {
                Tone::Good.paint(&format!("whole, after revision {anchor} up to {}", audit.head_revision))
            }
            (None, Some(broken)) => Tone::Bad.paint(&format!("broken: revision {broken} isn't what was chained")),
            (None, None) => Tone::Bad.paint("broken"),
        }
    }
}

impl View for SavedSnapshotView {
    fn to_table(&self, page: &Page) -> String {
        let mut lines = vec![
            ("saved", self.file.clone()),
            ("bytes", self.bytes.to_string()),
            ("covers", format!("up to revision {}", self.revision)),
            ("cluster", self.cluster_id.clone()),
            ("from", format!("peer {}", self.peer_id)),
        ];
        if let Some(saved) = &self.releases {
            lines.push((
                "releases",
                format!("{} of {} in {}", saved.count - saved.missing.len() as u64, saved.count, saved.folder),
            ));
            lines.extend(saved.missing.iter().map(missing_line));
        }
        key_values(page, lines)
    }
}

fn missing_line(missing: &MissingReleaseView) -> (&'static str, String) {
    ("missing", format!("{}: {}", missing.ident, missing.problem))
}

impl View for RefoundedView {
    fn to_table(&self, page: &Page) -> String {
        let mut lines = vec![
            ("new cluster", self.cluster_id.clone()),
            ("its only peer", format!("{} at {}", self.peer_id, or_none(self.address.as_deref()))),
            ("data", self.data_dir.clone()),
            ("recovered from", self.former_cluster_id.clone()),
            ("kept", format!("all up to revision {} (term {})", self.former_revision, self.former_term)),
            ("begins at", format!("revision {}", self.revision)),
            (
                "given up",
                or_none(Some(self.given_up_peer_ids.join(", ").as_str()).filter(|it| !it.is_empty())).to_owned(),
            ),
        ];
        if let Some(files) = &self.former_files {
            lines.push(("files before", files.clone()));
        }
        lines.push((
            "frozen",
            format!("all groups: `rollcall freeze lift {}` after you have checked them", self.freeze_id),
        ));
        lines.extend(self.access_lines());
        lines.extend(self.release_lines());
        lines.extend(self.removed_receivers.iter().map(|receiver| {
            let (name, format, kinds) = (&receiver.name, &receiver.format, receiver.kinds.join(","));
            let groups = if receiver.groups.is_empty() {
                String::new()
            } else {
                format!(" --groups '{}'", receiver.groups.join(","))
            };
            ("add again", format!("`rollcall notify add {name} --format {format}{groups} --kinds {kinds}`"))
        }));
        let add = if self.security.is_some() { "invite peer" } else { "cluster add-peer" };
        lines.push(("next", format!("start the peer, then `rollcall {add}` for each new, blank peer")));
        // The commands stand apart, so that nothing wraps them.
        let halted = self.halted_schedules.iter().map(|schedule| {
            let ping = if schedule.had_ping { " Give its ping again, with --ping-url-file." } else { "" };
            format!("\n\nThe schedule {} is halted.{ping} To resume it, run:\n  {}", schedule.name, schedule.command)
        });
        key_values(page, lines) + &halted.collect::<String>()
    }
}

impl RefoundedView {
    fn release_lines(&self) -> Vec<(&'static str, String)> {
        let (count, missing) = (self.release_count, &self.missing_releases);
        let advice =
            if missing.is_empty() { "" } else { "; `rollcall package upload` of the same release repairs one" };
        let summary =
            (count > 0).then(|| ("releases", format!("{count} on record, {} missing{advice}", missing.len())));
        summary.into_iter().chain(missing.iter().map(missing_line)).collect()
    }

    fn access_lines(&self) -> Vec<(&'static str, String)> {
        let Some(access) = &self.security else { return Vec::new() };
        let (invitations, keys, nodes) = (access.voided_invitation_count, access.voided_key_count, access.nodes.len());
        let mut lines = vec![("voided", format!("invitations: {invitations}, bearer keys: {keys}"))];
        if !access.suspended_users.is_empty() {
            let keep = if access.ca_replaced { "" } else { "`rollcall user confirm NAME --keep-key ID` or " };
            let users = first_names(&access.suspended_users);
            lines
                .push(("suspended", format!("{users}: run {keep}`rollcall --local invite user NAME` on this machine")));
        }
        if let Some(file) = &access.invitation_file {
            lines.push(("new CA", format!("nodes that must run `rollcall-node join` again: {nodes}")));
            lines.push(("invitation", file.clone()));
        }
        if nodes > 0 {
            let names = first_names(&access.nodes);
            lines.push(("check nodes", format!("{names}: repeat any `rollcall node remove` that was lost")));
        }
        lines
    }
}

fn first_names(names: &[String]) -> String {
    match names.split_at(names.len().min(20)) {
        (all, []) => all.join(", "),
        (first, rest) => format!("{} and {} more", first.join(", "), rest.len()),
    }
}
