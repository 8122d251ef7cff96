//! Commands that create, change and delete groups.

mod assignment;
mod index;
mod kept_placement;
mod member;
mod placement;
mod primaries;
mod progress;
mod window;

use std::sync::Arc;

use rollcall_ident::{ConfigId, Feature, GroupName};

use crate::apply::Transition;
use crate::model::access::Patterns;
use crate::model::answer::{Cause, Reason, Rejection, Reply};
use crate::model::history::Event;
use crate::model::map::Map;
use crate::model::policy::{Policy, UpdateCondition};
use crate::model::state::{Deletable, Group, GroupPatch, RolloutKind, Source};
use crate::rules::releases::downgrade::Choice;

/// BOUND: configurations kept for each group. A node that rolls back to an older one has it on disk.
const MAX_CONFIGS: usize = 32;

fn set_config(group: &mut Group, text: Option<String>, id: ConfigId) {
    group.config = text.is_some().then_some(id);
    text.into_iter().for_each(|text| group.configs.insert(id, text));
    while group.configs.len() > MAX_CONFIGS
        && let Some(oldest) = group.configs.first().map(|(id, _)| *id)
    {
        group.configs.remove(&oldest);
    }
}

impl Transition<'_> {
    pub(super) fn apply_group(&mut self, patch: &GroupPatch) -> Result<Reply, Rejection> {
        let invalid = |field: &str, problem: Reason| Rejection::InvalidGroup {
            group: patch.name.clone(),
            field: field.to_owned(),
            problem,
        };
        let mut group = match self.state.groups.get(&patch.name) {
            Some(group) => {
                self.expect_unchanged_since(group.modified_revision)?;
                if patch.package.as_ref().is_some_and(|package| *package != group.package) {
                    return Err(invalid("package", Cause::PackageFixed { package: group.package.clone() }.into()));
                }
                group.clone()
            }
            None => {
                self.expect_not_deleted(&Deletable::Group(patch.name.clone()))?;
                self.new_group(patch)?
            }
        };
        self.drop_expected_revision();
        if let Some(channel) = &patch.channel {
            group.channel.clone_from(channel);
        }
        if let Some(condition) = patch.update_condition {
            group.update_condition = condition;
        }
        let earlier_policy = group.policy.clone();
        let policy = group.policy.patched(&patch.policy);
        policy.validate().map_err(|(field, problem)| invalid(field, problem))?;
        self.check_followed(&patch.name, &policy).map_err(|problem| invalid("upgrade_from", problem.into()))?;
        group.places = policy.inventory.iter().cloned().zip(0..).collect();
        self.note_delay_author(&mut group, policy.finalize_after);
        group.policy = Arc::new(policy);
        group.modified_revision = self.revision;
        group.has_limited_author = !self.limit.allow_all();
        let is_new_config = patch.config.as_ref().is_some_and(|config| config.as_ref() != group.config_text());
        if is_new_config {
            set_config(&mut group, patch.config.clone().flatten(), ConfigId(self.revision.0));
        }
        if let Some(channel) = group.channel.clone() {
            self.ensure_channel(&channel);
        }
        self.note_group_change(&group, is_new_config)?;
        self.state.groups.insert(patch.name.clone(), group);
        self.note_alert_lists(&patch.name, &earlier_policy);
        self.emit(Event::GroupApplied { group: patch.name.clone() });
        if let Some(windows) = &patch.windows {
            self.replace_windows(&patch.name, windows)?;
        }
        self.touch(&patch.name);
        self.touch_all_members(&patch.name);
        self.touch_movers_of(&patch.name);
        self.update_openness(&patch.name);
        self.follow_channel(&patch.name, &[]);
        if is_new_config {
            self.roll_config(&patch.name);
        }
        Ok(Reply::Done)
    }

    /// Refuses a followed group that follows this one, directly or through others. It need not exist yet.
    fn check_followed(&self, name: &GroupName, policy: &Policy) -> Result<(), Cause> {
        let mut chain = vec![name.as_str()];
        let mut next = policy.upgrade_from.as_str();
        while !next.is_empty() {
            let followed: GroupName = next.parse().map_err(|_| Cause::NotAGroupName { text: next.to_owned() })?;
            chain.push(next);
            if followed == *name {
                return Err(Cause::FollowsItself { groups: chain.join(" follows ") });
            }
            next = self.state.groups.get(&followed).map_or("", |group| &group.policy.upgrade_from);
        }
        Ok(())
    }

    /// Starts a rollout to the current target with the new configuration. If the last rollout ended early, nothing
    /// starts and the next rollout delivers the configuration.
    fn roll_config(&mut self, name: &GroupName) {
        let Some(group) = self.state.groups.get(name).filter(|group| group.policy.auto_start) else { return };
        let active = self.state.active_update(name);
        let goes_on = active.map_or(group.settled, |rollout| rollout.going_back.is_none());
        let Some(target) = group.target.as_ref().map(|target| target.with_config(group.config)) else { return };
        if Some(&target) == group.target.as_ref() {
            return;
        }
        let refusal = if goes_on {
            self.start_rollout(name, &target, None, RolloutKind::Update, Source::Operator, Choice::Implied).err()
        } else {
            Some(Rejection::NotSettled(name.clone()))
        };
        if let Some(refusal) = refusal {
            self.emit_not_started(name, target, &refusal);
        }
    }

    /// Creates a group. Nodes that have already declared it become its members.
    fn new_group(&self, patch: &GroupPatch) -> Result<Group, Rejection> {
        let package = patch.package.clone().ok_or_else(|| Rejection::InvalidGroup {
            group: patch.name.clone(),
            field: "package".to_owned(),
            problem: Cause::PackageMissing.into(),
        })?;
        let members = self
            .state
            .nodes
            .values()
            .filter(|node| node.services.contains_key(&patch.name))
            .map(|node| (node.id, ()))
            .collect();
        Ok(Group {
            name: patch.name.clone(),
            package,
            channel: None,
            update_condition: UpdateCondition::Latest,
            policy: Arc::new(Policy::default_at(self.state.feature_level)),
            places: Map::default(),
            windows: Map::default(),
            windows_made: 0,
            closed: None,
            config: None,
            configs: Map::default(),
            assignment: None,
            proposed_assignment: None,
            members,
            unavailable: Map::default(),
            updaters: Map::default(),
            open: Map::default(),
            disrupted: Map::default(),
            discounted: Map::default(),
            guarded: Map::default(),
            unprovisioned: Map::default(),
            layout: Default::default(),
            worse_than_warning: Map::default(),
            worse_than_critical: Map::default(),
            down: Map::default(),
            broken_by_packages: Map::default(),
            set_members: Map::default(),
            former_hooks: None,
            absences: Default::default(),
            outage_ended_at: None,
            finalized: None,
            finalize_tried_for: None,
            delay_author: None,
            updated_while_out: Map::default(),
            voters: Map::default(),
            contents: None,
            digests: Map::default(),
            releases: Default::default(),
            target_limit: Patterns::default(),
            has_limited_author: false,
            astray: Map::default(),
            not_serving: Map::default(),
            deferred: Map::default(),
            demoted: Map::default(),
            closes_releases: self.state.has(Feature::PrivateReleases),
            left_out: Map::default(),
            target: None,
            declined: None,
            settled: false,
            active_rollout: None,
            latest_rollout: None,
            typical_step: None,
            modified_revision: self.revision,
        })
    }

    pub(super) fn delete_group(&mut self, name: &GroupName) -> Result<Reply, Rejection> {
        let group = self.state.groups.get(name).ok_or_else(|| Rejection::UnknownGroup(name.clone()))?;
        self.expect_unchanged_since(group.modified_revision)?;
        if let Some(rollout) = group.active_rollout {
            return Err(Rejection::GroupBusy { group: name.clone(), rollout });
        }
        if !group.members.is_empty() {
            return Err(Rejection::GroupHasMembers { group: name.clone(), count: group.members.len() as u64 });
        }
        let policy = group.policy.clone();
        for id in self.state.suspects.clone().keys() {
            if self.state.rollouts.get(id).is_some_and(|upgrade| upgrade.group == *name) {
                self.free_suspects(*id, |_| true, Cause::OrderedBy { actor: self.actor.0.clone() }.into());
            }
        }
        self.state.groups.remove(name);
        self.note_alert_lists(name, &policy);
        self.state.access.groups.remove(name);
        self.note_deleted(Deletable::Group(name.clone()));
        self.forget_rollouts(name, 0);
        self.touch_movers_of(name);
        self.emit(Event::GroupDeleted { group: name.clone() });
        Ok(Reply::Done)
    }
}
