//! The check of the room that is left in the release store.

use std::collections::BTreeSet;

use rollcall_ident::ReleaseIdent;

use super::{Context, Findings, Severity};
use crate::derived::advice::{Advice, AdviceList};
use crate::model::state::State;
use crate::model::store::{MAX_RELEASES, Size};

/// BOUND: the releases that one advice removes.
const MAX_REMOVALS: usize = 3;

/// What some stored releases take together.
#[derive(Debug, Clone, Copy, Default)]
struct Usage {
    bytes: u64,
    largest_bytes: u64,
    count: usize,
}

impl Usage {
    /// The usage of the store once these releases are gone.
    fn without(state: &State, gone: &BTreeSet<&ReleaseIdent>) -> Self {
        let kept = state.store.releases.iter().filter(|(release, _)| !gone.contains(release));
        kept.map(|(_, stored)| stored.archive.file.size_bytes).fold(Self::default(), |usage, size_bytes| Self {
            bytes: usage.bytes.saturating_add(size_bytes),
            largest_bytes: usage.largest_bytes.max(size_bytes),
            count: usage.count + 1,
        })
    }

    /// The lowest quota that leaves a fifth free, and room for two more uploads like the largest.
    fn needed_quota_bytes(self) -> u64 {
        self.bytes.saturating_add((self.bytes / 4).max(self.largest_bytes.saturating_mul(2)))
    }

    fn has_room_in_count(self) -> bool {
        self.count <= MAX_RELEASES / 5 * 4
    }

    fn has_room(self, state: &State) -> bool {
        self.needed_quota_bytes() <= state.store.limits.quota_bytes && self.has_room_in_count()
    }
}

/// The release store is four fifths full, or has no room for two more releases like its largest. Severity: warning.
pub(super) fn store_nearly_full(context: &Context<'_>, found: &mut Findings) {
    let state = context.state;
    let usage = Usage::without(state, &BTreeSet::new());
    if usage.has_room(state) {
        return;
    }
    let text = if usage.has_room_in_count() {
        let quota = Size(state.store.limits.quota_bytes);
        format!("the stored releases take {} of {quota}, and an upload past that is refused", Size(usage.bytes))
    } else {
        format!("it has {} of at most {MAX_RELEASES} releases, and an upload past that is refused", usage.count)
    };
    let packages: BTreeSet<_> = state.store.releases.keys().map(ReleaseIdent::package).collect();
    let expiring: Vec<Vec<ReleaseIdent>> =
        packages.into_iter().map(|package| state.expiring_releases(package)).collect();
    let advice = AdviceList::from(lower_keep_count(state, &expiring))
        .or(remove_releases(state, &expiring))
        .or(usage.has_room_in_count().then(|| raise_quota(usage)))
        .or(Advice::shown_by("rollcall package list --stored", "what needs each release"));
    found.add(Severity::Warning, "store".to_owned(), text, advice);
}

/// The highest `keep_count` that makes enough room, if any does.
fn lower_keep_count(state: &State, expiring: &[Vec<ReleaseIdent>]) -> Option<Advice> {
    let gone_with = |keep_count: usize| -> BTreeSet<&ReleaseIdent> {
        expiring.iter().flat_map(|releases| releases.iter().skip(keep_count)).collect()
    };
    let longest = expiring.iter().map(Vec::len).max()?;
    let counts: Vec<usize> = (1..longest.min(state.store.limits.keep_count as usize + 1)).collect();
    let enough = counts.partition_point(|count| Usage::without(state, &gone_with(*count)).has_room(state));
    let keep_count = counts[..enough].last()?;
    let remark =
        format!(" as an admin, which removes {} of the releases that nothing needs", gone_with(*keep_count).len());
    Some(Advice::run_line(format!("rollcall package limits --keep {keep_count}")).remark(remark))
}

/// The removal of the largest unneeded releases, if a few make enough room. Of equal ones, the oldest go.
fn remove_releases(state: &State, expiring: &[Vec<ReleaseIdent>]) -> Option<Advice> {
    let rank = |release: &&ReleaseIdent| {
        let stored = &state.store.releases[release];
        (stored.archive.file.size_bytes, std::cmp::Reverse(stored.revision))
    };
    let mut gone = BTreeSet::new();
    while !Usage::without(state, &gone).has_room(state) {
        let largest = expiring.iter().flatten().filter(|release| !gone.contains(release)).max_by_key(rank);
        gone.insert(largest.filter(|_| gone.len() < MAX_REMOVALS)?);
    }
    let lines: Vec<String> = gone.iter().map(|release| format!("rollcall package remove {release}")).collect();
    Some(Advice::run_line(lines.join(" && ")))
}

fn raise_quota(usage: Usage) -> Advice {
    let gibibytes = usage.needed_quota_bytes().saturating_mul(2).div_ceil(1 << 30);
    Advice::run_line(format!("rollcall package limits --quota {gibibytes}GiB"))
        .when("if every peer has the disk space,")
        .remark(" as an admin")
}
