//! Applies the hops that are logged with a release.
//!
//! INVARIANT I-75: no step takes a member over a hop that its pack forbids, unless an operator has named the release.
//!
//! A member's release need not say what is installed, so its package plan counts too. That arrives before its turn.
//! The plan also shows what the step does to the packages of the machine's other groups.

use rollcall_ident::{HopBan, HopRules, ReleaseIdent, ident_version};

use crate::model::answer::Cause;
use crate::model::state::{Group, Node, PackagePlan, Service, State};

/// The public setting of a pack's release with the version of the service's package.
const VERSION_SETTING: &str = "version";
/// The one with the name of that package.
const PACKAGE_SETTING: &str = "package";

/// A move that the pack forbids.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ForbiddenHop<'a> {
    pub rules: HopRules<'a>,
    pub from: &'a str,
    pub to: &'a str,
    pub ban: HopBan,
    /// The versions are from the member's last package plan.
    pub is_from_plan: bool,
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

/// The name of the system package of an adopted group.
pub(crate) fn system_package_of<'a>(state: &'a State, group: &Group) -> Option<&'a String> {
    state.store.get(pack_release_of(group)?)?.settings.get(PACKAGE_SETTING).filter(|package| !package.is_empty())
}

/// The release that has the group's settings.
pub(crate) fn pack_release_of(group: &Group) -> Option<&ReleaseIdent> {
    group.target.as_ref().or_else(|| group.adopted_releases().next())
}

impl State {
    /// The system packages of the node's groups, each with a version whose release is in quarantine.
    #[must_use]
    pub fn quarantined_versions_on<'a>(&'a self, node: &'a Node) -> Vec<(&'a str, &'a str)> {
        let mut versions = Vec::new();
        for (group, _) in self.groups_of(node) {
            let Some(package) = system_package_of(self, group) else { continue };
            let is_barred = |release: &&ReleaseIdent| {
                *release.package() == group.package
                    && self.quarantined(&group.name, &release.with_config(group.config)).is_some()
            };
            // Another release with the same version may have become the target since.
            let target = group.target.as_ref().filter(|target| !is_barred(target));
            let allowed = target.and_then(|target| package_version_of(self, group, target));
            let barred =
                self.quarantine.keys().filter(is_barred).filter_map(|release| package_version_of(self, group, release));
            versions
                .extend(barred.filter(|version| Some(*version) != allowed).map(|version| (package.as_str(), version)));
        }
        versions
    }
}

/// The member's hop to a release, if the pack of that release forbids it.
pub(crate) fn forbidden_hop<'a>(
    state: &'a State,
    group: &'a Group,
    service: &'a Service,
    to: &ReleaseIdent,
) -> Option<ForbiddenHop<'a>> {
    let rules = hops_of(state, to)?;
    let from = service.release.as_ref().filter(|from| *from != to)?;
    let version = package_version_of(state, group, to)?;
    let judge = |(from, to): (&'a str, &'a str), is_from_plan| {
        let ban = rules.ban(from, to, is_finalized(state, group, rules, from))?;
        Some(ForbiddenHop { rules, from, to, ban, is_from_plan })
    };
    let by_release = package_version_of(state, group, from).and_then(|from| judge((from, version), false));
    by_release.or_else(|| judge(planned_move(state, service, to, version)?, true))
}

/// A group remembers only its last finalization, which also stands for the series before it.
fn is_finalized(state: &State, group: &Group, rules: HopRules<'_>, version: &str) -> bool {
    finalized_version(state, group).is_some_and(|finalized| !rules.is_hop(finalized, version))
}

fn finalized_version<'a>(state: &'a State, group: &'a Group) -> Option<&'a str> {
    let release = group.finalized.as_ref()?;
    Some(package_version_of(state, group, release).unwrap_or(release.version()))
}

/// Why another group's step may not carry out this plan, which changes the packages of `moved`.
///
/// Nobody has named a version for `moved`, so no choice of an operator lifts a ban.
pub(crate) fn objection_to_move(
    state: &State,
    moved: &Group,
    plan: &PackagePlan,
    may_be_one_way: bool,
) -> Option<Cause> {
    let rules = hops_of(state, pack_release_of(moved)?)?;
    let name = system_package_of(state, moved)?.clone();
    let Some(change) = plan.changes.iter().find(|change| change.name == name) else {
        return (plan.more_change_count > 0).then_some(Cause::HopNotListed { name });
    };
    let (from, to) = change.from.clone().zip(change.to.clone())?;
    if rules.is_hop(&to, &from) {
        let is_final = finalized_version(state, moved).is_some_and(|finalized| rules.is_hop(&to, finalized));
        let has_way_back = rules.rule_for(&to, &from).is_some_and(|rule| !rule.is_one_way);
        return (is_final || !has_way_back).then_some(Cause::HopBackwards { name, from, to });
    }
    match rules.ban(&from, &to, is_finalized(state, moved, rules, &from)) {
        Some(HopBan::NoRule) => Some(Cause::HopWithoutRule { name, from, to }),
        Some(HopBan::NotFinalized) => Some(Cause::HopBeforeFinalization { name, from, to }),
        None => {
            (rules.is_one_way(&from, &to) && !may_be_one_way).then_some(Cause::HopWithoutWayBack { name, from, to })
        }
    }
}

/// Whether the member would take a one-way hop to a release, by its plan or else by what it runs.
pub(crate) fn is_one_way_hop(state: &State, group: &Group, service: &Service, to: &ReleaseIdent) -> bool {
    let Some((rules, version)) = hops_of(state, to).zip(package_version_of(state, group, to)) else { return false };
    let by_release = || Some((package_version_of(state, group, service.release.as_ref()?)?, version));
    planned_move(state, service, to, version).or_else(by_release).is_some_and(|(from, to)| rules.is_one_way(from, to))
}

/// The installed and the new version of the service's package, by the member's plan for a release with this version.
fn planned_move<'a>(
    state: &State,
    service: &'a Service,
    to: &ReleaseIdent,
    version: &str,
) -> Option<(&'a str, &'a str)> {
    service.prefetch.as_ref().filter(|prefetch| prefetch.release == *to)?;
    let package = state.store.get(to)?.settings.get(PACKAGE_SETTING);
    service.fetched.plan.as_ref()?.changes.iter().find_map(|change| {
        let (installed, new) = change.from.as_deref().zip(change.to.as_deref())?;
        let is_own = match package.filter(|package| !package.is_empty()) {
            Some(package) => *package == change.name,
            None => ident_version(new) == ident_version(version),
        };
        is_own.then_some((installed, new))
    })
}

/// Whether a release may pin other versions for some members than the one that names it. It scans the members.
pub(crate) fn has_mixed_platforms(state: &State, group: &Group) -> bool {
    let platforms = state.members(group).filter_map(|(node, _)| Some(&node.task_support.as_ref()?.platform));
    let mut platforms = platforms.filter(|platform| !platform.is_empty());
    platforms.next().is_some_and(|first| platforms.any(|other| other != first))
}
