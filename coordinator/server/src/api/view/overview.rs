//! The overview, and the summary of a group.

use rollcall_ident::{GroupName, StableSort as _, natural_key};
use rollcall_proto::v1;
use rollcall_rollout::{Group, Rejection, Rollout, RolloutStatus, State, time_left};
use tonic::Status;

use super::course::Course;
use super::{Context, contains, count, group_named, page_of};
use crate::messages::convert;

/// BOUND: these keep the page below 200 KiB.
const NEEDING: usize = 10;
const NEEDING_LINKS: usize = 4;
const VERSIONS: usize = 4;
const RESTRICTIONS: usize = 30;
const CONCERNS_OF_GROUP: usize = 3;

/// BOUND: the default and the maximum number of groups and of concerns in an overview. Each answer reads the whole state, so
/// a client that wants all of them must get them in few answers.
const GROUPS: (usize, usize) = (30, 2_000);
const CONCERNS: (usize, usize) = (10, 2_000);

impl Context<'_> {
    pub(super) fn overview(&self, query: &v1::OverviewQuery) -> Result<v1::Overview, Status> {
        let state = self.state;
        let only = self.only_group(query)?;
        let chosen = || state.groups().values().filter(|group| only.as_ref().is_none_or(|only| group.name == *only));
        let mut needing: Vec<&Group> = chosen().filter(|group| !self.concerns_of(&group.name).is_empty()).collect();
        needing.stable_sort_by_key(|group| {
            self.concerns_of(&group.name).first().map(|first| (first.severity, first.kind))
        });
        let concerns = only.as_ref().map_or(self.all_concerns(), |only| self.concerns_of(only));
        let concern_count = convert::page_size(query.concerns_size, CONCERNS.0, CONCERNS.1);
        let mut groups: Vec<&Group> = chosen().filter(|it| contains(it.name.as_str(), &query.name)).collect();
        groups.stable_sort_by_key(|group| (group.active_rollout.is_none(), natural_key(group.name.as_str())));
        let (groups, range) = page_of(groups, query.from, convert::page_size(query.size, GROUPS.0, GROUPS.1));
        let with = |group: &Group, links: usize, actions: &dyn Fn(&Rollout) -> Vec<v1::Action>| {
            let mut summary = self.summary(group, state.latest_rollout(&group.name));
            summary.chain.truncate(links);
            v1::GroupSummary { actions: state.active_rollout(&group.name).map(actions).unwrap_or_default(), ..summary }
        };
        let all_actions = |rollout: &Rollout| self.offers.of_rollout(state, rollout);
        let only_pause = |rollout: &Rollout| Vec::from_iter(self.offers.pause(state, rollout));
        let in_need = |group: &&Group| {
            let mut summary = with(group, NEEDING_LINKS, &all_actions);
            if let Some(rollout) = state.active_rollout(&group.name).filter(|rollout| awaits_decision(rollout)) {
                self.add_outlook(&mut summary, group, rollout);
            }
            summary
        };
        let mut restrictions = restrictions(state);
        let shown: Vec<v1::Restriction> = restrictions.by_ref().take(RESTRICTIONS).collect();
        let (tasks, active_tasks_total) = self.tasks(only.as_ref());
        Ok(v1::Overview {
            tasks,
            active_tasks_total,
            schedules: if only.is_none() { self.schedules() } else { Vec::new() },
            alerts: Some(self.alerts_of_overview(only.as_ref().map(|name| &state.groups()[name]))),
            pending: self.pending_totals(only.as_ref()),
            needing: needing.iter().take(NEEDING).map(in_need).collect(),
            needing_total: count(needing.len()),
            groups: groups.into_iter().map(|group| with(group, 1, &only_pause)).collect(),
            range,
            node_count: count(state.nodes().len()),
            restrictions_total: count(shown.len() + restrictions.count()),
            restrictions: shown,
            concerns: self.in_words(concerns.iter().skip(query.concerns_from as usize).take(concern_count)),
            concerns_total: count(concerns.len()),
            ..v1::Overview::default()
        })
    }

    fn only_group(&self, query: &v1::OverviewQuery) -> Result<Option<GroupName>, Status> {
        match convert::optional("group", &group_named(self.state, &query.group))? {
            Some(name) if !self.state.groups().contains_key(&name) => {
                Err(convert::refused(&Rejection::UnknownGroup(name)))
            }
            only => Ok(only),
        }
    }

    /// The summary with `rollout`, and without actions.
    pub(super) fn summary(&self, group: &Group, rollout: Option<&Rollout>) -> v1::GroupSummary {
        let census = self.census.of_group(self.state, group);
        let concerns = self.concerns_of(&group.name);
        let (versions, own_updates) = (census.counts.versions(), self.own_updates(&group.name));
        let (common, other) = versions.split_at(versions.len().min(VERSIONS));
        let progress = rollout.map(|it| self.with_course(group, it, |course| course.progress(it))).unwrap_or_default();
        let update = rollout.filter(|rollout| !rollout.kind.is_restart());
        let counted = |name: String, members: usize| v1::Count { name, count: count(members) };
        let builds = census.counts.builds(group.target.as_ref()).into_iter().take(VERSIONS);
        v1::GroupSummary {
            name: group.name.to_string(),
            target: group.target.as_ref().map(ToString::to_string).unwrap_or_default(),
            member_count: count(group.members.len()),
            standings: census.counts.standings.iter().map(|(it, members)| counted(it.to_string(), *members)).collect(),
            versions: common.iter().map(|(version, members)| counted((*version).to_owned(), *members)).collect(),
            other_versions: count(other.iter().map(|(_, members)| members).sum()),
            builds: builds.map(|(release, members)| counted(release.to_string(), members)).collect(),
            drifted: count(census.counts.drifted),
            rollout: rollout.map(|rollout| convert::rollout_head(self.state, rollout)),
            steps_done: count(progress.done_count),
            steps_total: count(progress.step_count),
            updated: update.map(|update| count(census.counts.releases.get(&update.target).copied().unwrap_or(0))),
            healthy: Some(count(census.counts.healthy)),
            with_updates: own_updates.outdated_count,
            updates_unknown: own_updates.unknown_count,
            time_left_ms: rollout.and_then(|rollout| time_left(self.state, rollout)).map(|left| left.0),
            chain: convert::explanations(census.chain.clone()),
            needs: concerns.first().map(|first| first.kind.to_string()).unwrap_or_default(),
            concerns: self.in_words(concerns.iter().take(CONCERNS_OF_GROUP)),
            ..v1::GroupSummary::default()
        }
    }

    /// Adds what `rollout` changes, and its next waves.
    pub(super) fn add_outlook(&self, summary: &mut v1::GroupSummary, group: &Group, rollout: &Rollout) {
        self.with_course(group, rollout, |course| course.add_outlook(summary, self.state, group, rollout));
    }

    /// All watchers share the course of a group's latest rollout.
    fn with_course<T>(&self, group: &Group, rollout: &Rollout, read: impl FnOnce(&Course) -> T) -> T {
        let is_latest = self.state.latest_rollout(&group.name).is_some_and(|latest| latest.id == rollout.id);
        if is_latest { read(&self.census.of_group(self.state, group).course) } else { read(&Course::default()) }
    }
}

fn awaits_decision(rollout: &Rollout) -> bool {
    matches!(rollout.status, RolloutStatus::AwaitingApproval | RolloutStatus::AwaitingPromotion)
}

fn restrictions(state: &State) -> impl Iterator<Item = v1::Restriction> {
    let restriction = |kind: &str, subject, by: &rollcall_rollout::Actor, reason: Option<String>| v1::Restriction {
        kind: kind.to_owned(),
        subject,
        by: by.0.clone(),
        reason: convert::masked_reason(reason.as_deref()),
    };
    let freezes = state.freezes().values().map(move |freeze| {
        let groups: Vec<&str> = freeze.groups.iter().map(|group| group.as_str()).collect();
        let whom = if groups.is_empty() { "all groups".to_owned() } else { groups.join(", ") };
        restriction("freeze", format!("{} of {whom}", freeze.id), &freeze.by, freeze.reason.clone())
    });
    let nodes = state.nodes().values().filter(|node| node.hold.is_some() || node.out.is_some()).flat_map(move |node| {
        let hold = node.hold.as_ref().map(|it| restriction("hold", node.name.to_string(), &it.by, it.reason.clone()));
        let out = node.out.as_ref().map(|it| restriction("out", node.name.to_string(), &it.by, it.reason.clone()));
        hold.into_iter().chain(out)
    });
    let quarantined = state.quarantine().iter().map(move |(release, quarantine)| {
        restriction("quarantine", release.to_string(), &quarantine.by, Some(quarantine.reason.to_string()))
    });
    let suspected = state.suspects().iter().map(move |(id, suspects)| {
        let reason = format!("{} broke in {id}: {}", suspects.node, suspects.why);
        restriction("suspect", suspects.summary(), &rollcall_rollout::Actor::coordinator(), Some(reason))
    });
    freezes.chain(nodes).chain(quarantined).chain(suspected)
}
