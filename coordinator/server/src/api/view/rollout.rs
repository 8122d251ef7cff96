//! The view of one rollout, or of a group that has had none.

use std::str::FromStr;

use rollcall_ident::{GroupName, RolloutId, StableSort as _};
use rollcall_proto::v1;
use rollcall_rollout::{
    Actor, Group, Phase, Rejection, Rollout, RolloutOf, Stamp, Step, Subject, explain, step_waits_on,
};
use strum::VariantNames;
use tonic::Status;

use super::actions::node_of;
use super::census::{Arrangement, MAX_LINKS, Member, Standing};
use super::course::is_canary;
use super::{Context, contains, group_named, page_of};
use crate::messages::convert::{self, FieldError};

/// BOUND: these keep the page below 200 KiB. A failure has up to 4 KiB of output.
const MEMBERS: usize = 100;
const TIMELINE_STEPS: usize = 24;
const FAILURES: usize = 3;
pub(super) const ROLLOUTS: usize = 10;

impl Context<'_> {
    pub(super) fn rollout(&self, query: &v1::RolloutQuery) -> Result<v1::RolloutView, Status> {
        let state = self.state;
        if let Some(task) = query.rollout_id.trim().parse().ok().and_then(|id| state.tasks().get(&id)) {
            return self.task(task, query);
        }
        let (group, rollout) = self.find(query)?;
        let census = self.census.of_group(state, group);
        let by = choice::<Arrangement>("by", &query.by)?.unwrap_or_else(|| census.natural_arrangement());
        let standing = choice::<Standing>("standing", &query.standing)?;
        let passes = |(member, own): &(&Member, Standing)| {
            standing.is_none_or(|standing| standing == *own)
                && (contains(member.name.as_str(), &query.name) || contains(member.unit(by), &query.name))
        };
        let (members, range) = page_of(census.arranged(by).filter(passes).collect(), query.from, MEMBERS);
        let of_group = state.rollouts_of(&group.name).into_iter().rev();
        let mut summary = self.summary(group, rollout);
        if let Some(earlier) = rollout.filter(|rollout| Some(rollout.id) != group.latest_rollout) {
            let chain = explain(state, &Subject::Rollout(earlier.id)).unwrap_or_default();
            summary.chain = convert::explanations(chain.into_iter().take(MAX_LINKS).collect());
            summary.needs.clear();
            summary.concerns.clear();
        }
        if let Some(rollout) = rollout {
            self.add_outlook(&mut summary, group, rollout);
            summary.actions = self.offers.of_rollout(state, rollout);
        }
        if rollout.map(|rollout| rollout.id) == group.latest_rollout {
            summary.actions.extend(self.offers.restart(state, group));
        }
        Ok(v1::RolloutView {
            group: Some(summary),
            failures: rollout.map(|rollout| failures(rollout, |step| self.step(rollout, step))).unwrap_or_default(),
            timeline: rollout.map(|rollout| timeline(rollout, |step| self.step(rollout, step))).unwrap_or_default(),
            decisions: rollout.map(|rollout| self.decisions(rollout)).unwrap_or_default(),
            by: by.to_string(),
            members: members.into_iter().map(|member| self.row(group, rollout, member, by)).collect(),
            range,
            rollouts: of_group.take(ROLLOUTS).map(|it| convert::rollout_head(state, it)).collect(),
            machines: Vec::new(),
            step: rollout.and_then(|rollout| Some(self.step(rollout, self.chosen_step(rollout, query)?))),
            alerts: rollout.map(|rollout| self.alerts_of_rollout(rollout.id)),
            policy: Some(v1::Policy { inventory: None, ..convert::policy(&group.policy) }),
            channel: group.channel.as_ref().map(ToString::to_string).unwrap_or_default(),
        })
    }

    fn find(&self, query: &v1::RolloutQuery) -> Result<(&Group, Option<&Rollout>), Status> {
        let (name, rollout) = match convert::optional::<RolloutId>("rollout_id", query.rollout_id.trim())? {
            Some(id) => {
                let rollout = self.state.rollouts().get(&id);
                (rollout.ok_or_else(|| convert::refused(&Rejection::UnknownRollout(id)))?.group.clone(), rollout)
            }
            None => {
                let name: GroupName = convert::required("group", &group_named(self.state, &query.group))?;
                let latest = self.state.latest_rollout(&name);
                (name, latest)
            }
        };
        Ok((self.state.groups().get(&name).ok_or_else(|| convert::refused(&Rejection::UnknownGroup(name)))?, rollout))
    }

    pub(super) fn chosen_step<'a, Of: RolloutOf>(
        &self,
        rollout: &'a Rollout<Of>,
        query: &v1::RolloutQuery,
    ) -> Option<&'a Step> {
        rollout.steps.get(&self.state.node_named(&query.node.parse().ok()?)?.id)
    }

    pub(super) fn step(&self, rollout: &Rollout, step: &Step) -> v1::Step {
        convert::step(self.state, rollout, step, step_waits_on(self.state, rollout, step), self.now)
    }

    fn row(
        &self,
        group: &Group,
        rollout: Option<&Rollout>,
        (member, standing): (&Member, Standing),
        by: Arrangement,
    ) -> v1::MemberRow {
        let node = &self.state.nodes()[&member.id];
        let step = rollout.and_then(|rollout| rollout.steps.get(&member.id));
        v1::MemberRow {
            member: Some(convert::member(Some(group), node, &node.services[&group.name])),
            standing: standing.to_string(),
            unit: member.unit(by).to_owned(),
            phase: step.map_or(v1::Phase::Unspecified, |step| convert::phase(step.phase)).into(),
            canary: rollout
                .zip(step.and_then(|step| step.batch))
                .is_some_and(|(it, batch)| is_canary(group, it, batch)),
        }
    }

    pub(super) fn decisions<Of: RolloutOf>(&self, rollout: &Rollout<Of>) -> Vec<v1::Decision> {
        let decision = |verb: &str, by: &Actor, reason: &Option<String>, at: Option<Stamp>| v1::Decision {
            verb: verb.to_owned(),
            node: String::new(),
            by: by.0.clone(),
            reason: convert::masked_reason(reason.as_deref()),
            at: at.map(convert::moment),
        };
        let mut all = vec![decision("start", &rollout.started_by, &rollout.reason, Some(rollout.started_at))];
        // Below feature level 6, a rollout knows only who has approved, paused and ended it.
        let is_unrecorded = rollout.decisions.is_empty();
        if is_unrecorded {
            all.extend(rollout.approved_by.iter().map(|by| decision("approve", by, &None, None)));
            all.extend(rollout.paused_by.iter().map(|it| decision("pause", &it.by, &it.reason, Some(it.at))));
        }
        all.extend(rollout.decisions.iter().chain(rollout.end_request.iter().filter(|_| is_unrecorded)).map(|it| {
            let node = node_of(&it.verb).and_then(|id| self.state.nodes().get(&id)).map(|node| node.name.to_string());
            v1::Decision { node: node.unwrap_or_default(), ..decision(it.verb.name(), &it.by, &it.reason, Some(it.at)) }
        }));
        all
    }
}

/// A step keeps its failure through a retry or a rollback. Those that are still failed come first.
pub(super) fn failures<Of: RolloutOf>(rollout: &Rollout<Of>, convert: impl Fn(&Step) -> v1::Step) -> Vec<v1::Step> {
    let failed = rollout.failed.keys().map(|node| &rollout.steps[node]);
    let earlier = rollout.steps.values().filter(|step| step.phase != Phase::Failed);
    failed.chain(earlier).filter(|step| has_failed(step)).take(FAILURES).map(convert).collect()
}

pub(super) fn timeline<Of: RolloutOf>(rollout: &Rollout<Of>, convert: impl Fn(&Step) -> v1::Step) -> Vec<v1::Step> {
    let mut steps: Vec<&Step> = rollout.steps.values().filter(|step| step.fence.is_some()).collect();
    if steps.len() > TIMELINE_STEPS {
        let weight = |step: &&Step| (step.phase == Phase::Failed, step.phase.holds_token(), step.fence);
        steps.select_nth_unstable_by_key(TIMELINE_STEPS, |step| std::cmp::Reverse(weight(step)));
        steps.truncate(TIMELINE_STEPS);
    }
    let first_grant =
        |step: &Step| step.history.iter().find(|(phase, ..)| phase.holds_token()).map(|it| it.2.cluster_time);
    steps.stable_sort_by_key(|step| (first_grant(step), step.fence));
    let without_texts = |step: v1::Step| {
        let kind_of = |v1::StepFailure { phase, reason, .. }| v1::StepFailure { phase, reason, ..Default::default() };
        v1::Step { failure: step.failure.map(kind_of), ..step }
    };
    steps.into_iter().map(|step| without_texts(convert(step))).collect()
}

fn has_failed(step: &Step) -> bool {
    step.failure.as_ref().is_some_and(|failure| !rollcall_proto::is_cancellation(&failure.reason))
}

/// Parses a filter that may be empty.
pub(super) fn choice<T: FromStr + VariantNames>(field: &str, text: &str) -> Result<Option<T>, FieldError> {
    let unknown = |_| FieldError::new(field, format!("{text:?} is none of {}", T::VARIANTS.join(", ")));
    Some(text.trim()).filter(|text| !text.is_empty()).map(str::parse).transpose().map_err(unknown)
}
