//! Applies the hops that are logged with a release.
//!
//! INVARIANT I-75: no step takes a member over a hop that its pack forbids, unless an operator has named the release.
//!
//! The state knows only the version of a member's release. The planner of an upgrade asks the machine instead.

use rollcall_ident::{HopBan, HopRules, ReleaseIdent};

use crate::model::state::{Group, State};

/// The public setting of a pack's release with the version of the service's package.
const VERSION_SETTING: &str = "version";

/// A move that the pack forbids.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ForbiddenHop<'a> {
    pub rules: HopRules<'a>,
    pub from: &'a str,
    pub to: &'a str,
    pub ban: HopBan,
}

/// The hops of a stored release, if it has any.
pub(crate) fn hops_of<'a>(state: &'a State, release: &ReleaseIdent) -> Option<HopRules<'a>> {
    if state.store.releases.is_empty() {
        return None;
    }
    state.store.get(release).map(|stored| HopRules(&stored.hops)).filter(|rules| !rules.0.is_empty())
}

/// The version of the package that a release installs. Its ident need not have it, because an author may choose any.
pub(crate) fn package_version_of<'a>(state: &'a State, group: &'a Group, release: &ReleaseIdent) -> Option<&'a str> {
    let setting = state.store.get(release).and_then(|stored| stored.settings.get(VERSION_SETTING));
    let noted = || Some(&group.releases.get(release)?.version.as_ref()?.version);
    setting.filter(|version| !version.is_empty()).or_else(noted).map(String::as_str)
}

/// The hop from one release to another, if the pack of `to` forbids it.
pub(crate) fn forbidden_hop<'a>(
    state: &'a State,
    group: &'a Group,
    from: &ReleaseIdent,
    to: &ReleaseIdent,
) -> Option<ForbiddenHop<'a>> {
    let rules = hops_of(state, to)?;
    let from = package_version_of(state, group, from)?;
    let to = package_version_of(state, group, to)?;
    // A group remembers only its last finalization, which also stands for the series before it.
    let is_finalized = group.finalized.as_ref().is_some_and(|release| {
        !rules.is_hop(package_version_of(state, group, release).unwrap_or(release.version()), from)
    });
    rules.ban(from, to, is_finalized).map(|ban| ForbiddenHop { rules, from, to, ban })
}

/// Whether a release may pin other versions for some members than the one that names it. It scans the members.
pub(crate) fn has_mixed_platforms(state: &State, group: &Group) -> bool {
    let platforms = state.members(group).filter_map(|(node, _)| Some(&node.task_support.as_ref()?.platform));
    let mut platforms = platforms.filter(|platform| !platform.is_empty());
    platforms.next().is_some_and(|first| platforms.any(|other| other != first))
}
