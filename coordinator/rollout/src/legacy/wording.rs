//! Levels 1 to 5 store text in place of reason codes. That text is part of the state and the audit hash, so it never
//! changes.

use rollcall_ident::Feature;

use crate::model::answer::{Cause, Reason, Rejection};
use crate::model::history::Event;
use crate::model::state::State;

/// The reason in the form that the cluster's level stores.
pub(crate) fn stored_reason(state: &State, reason: Reason) -> Reason {
    if state.has(Feature::ReasonCodes) {
        return reason;
    }
    reason.causes().iter().map(text_of).collect::<Vec<_>>().join(": ").as_str().into()
}

/// The rejection in the form that the cluster's level stores.
pub(crate) fn stored_rejection(state: &State, mut rejection: Rejection) -> Rejection {
    if let Some(reason) = rejection.reason_mut() {
        *reason = stored_reason(state, std::mem::take(reason));
    }
    rejection
}

/// The event in the form that the cluster's level stores.
pub(crate) fn stored_event(state: &State, mut event: Event) -> Event {
    if let Some(reason) = event.reason_mut() {
        *reason = stored_reason(state, std::mem::take(reason));
    }
    match event {
        Event::StartRefused { group, target, refusal } if !state.has(Feature::ReasonCodes) => {
            Event::RolloutNotStarted {
                group,
                target,
                reason: refusal.name().to_owned(),
                detail: text_of_refused_start(&refusal),
            }
        }
        other => other,
    }
}

fn text_of_refused_start(refusal: &Rejection) -> String {
    match refusal {
        Rejection::OtherPackage { group, package, target } => {
            format!("group {group} runs {package}; {target} is a release of another package")
        }
        Rejection::UnknownConfig { group, config } => format!(
            "{group} has no configuration {config}, or doesn't keep it any more; name the release without it for the present one, or declare it again: `rollcall group apply`"
        ),
        Rejection::Quarantined { release, reason } => format!(
            "{release} is in quarantine: {reason}; `rollcall quarantine remove {release}` lets it be started again"
        ),
        Rejection::DigestDiffers { release, known, given } => format!(
            "{release} was promoted with digest {known}, not {given}; a changed release needs an ident of its own"
        ),
        Rejection::InventoryMismatch { group, problem } => format!(
            "group {group}: the inventory doesn't fit its members: {problem}; change `inventory` in the group file"
        ),
        Rejection::LabelMissing { group, key, nodes } => format!(
            "group {group}: order \"label:{key}\", and {nodes} have no such label; add it to their agents' configuration"
        ),
        Rejection::RevisionMoved { actual, expected } => {
            format!("it was changed at revision {actual}, after {expected}; look at it again")
        }
        Rejection::AlreadyGoingThere { group, target, rollout, status } => format!(
            "{group} is already going to {target} in {rollout} ({status}); see `rollcall rollout status {rollout}`, and `resume` or `retry` where it is paused"
        ),
        Rejection::NotSettled(group) => format!(
            "{group} isn't where its last rollout went; the next one brings the new configuration: `rollcall rollout start {group}`"
        ),
        // Nothing else refuses an automatic start at these levels.
        other => other.to_string(),
    }
}

fn text_of(cause: &Cause) -> String {
    match cause {
        Cause::Health { health } => format!("its health is {health}"),
        Cause::NoHeartbeat => "no heartbeat".to_owned(),
        Cause::NodeAway => "it is away".to_owned(),
        Cause::NotAMember => "it is no member any more".to_owned(),
        Cause::ProcessReplaced => "another process of the release runs".to_owned(),
        Cause::TimedOut { key } => key.clone(),
        Cause::HookSkipped { hook } => format!("an operator skips {hook}"),
        Cause::KillOrdered => "an operator has the process killed".to_owned(),
        Cause::NotReadyInTime => "the service said for too long that it isn't ready; it was not disturbed".to_owned(),
        Cause::NotDrainedInTime => "the drain took too long; it was not stopped".to_owned(),
        Cause::TooManyReboots { reboots, max_reboots } => {
            format!("the machine rebooted {reboots} times in this step; max_reboots is {max_reboots}")
        }
        Cause::SameBoot => "the machine has the same boot id as before the stop".to_owned(),
        Cause::SameProcess => "the service has the same process as before the stop".to_owned(),
        Cause::TokenRevoked => "an operator took its token".to_owned(),
        Cause::CancelledByRollback => "its rollout goes back; this node first".to_owned(),
        Cause::CancelledByNewRollout => "another rollout took its place; this node is planned there anew".to_owned(),
        Cause::AllUpdated { skipped } => format!("every member runs the target{}", except(*skipped)),
        Cause::AllRestarted { skipped } => format!("every member has restarted{}", except(*skipped)),
        Cause::AllRebooted { skipped } => format!("every member has rebooted{}", except(*skipped)),
        Cause::AllRolledBack => "every updated member is back".to_owned(),
        Cause::Denied => "denied".to_owned(),
        Cause::Stopped => "stopped".to_owned(),
        Cause::Aborted => "aborted".to_owned(),
        Cause::Superseded { target } => format!("superseded by a rollout to {target}"),
        Cause::Demoted { release, channel } => format!("{release} was demoted out of {channel}"),
        Cause::StepFailed { node, failure } => format!("the step of {node} failed: {failure}"),
        Cause::MemberUnhealthy { node } => format!("{node}, which was updated, went bad"),
        Cause::AbortedAfterFailure { rollout } => format!("a step of {rollout} failed, and it was aborted"),
        Cause::OrderedBy { actor } => format!("{actor} said so"),
        Cause::OutsideWindow => "no window is open".to_owned(),
        Cause::Frozen { freeze } => format!("freeze {freeze}"),
        Cause::ChannelExists { channel } => format!("channel {channel} exists"),
        Cause::InChannel { release, channel } => format!("{release} is in channel {channel}"),
        Cause::InQuarantine { release } => format!("{release} is in quarantine"),
        Cause::AtLevel { current } => format!("the cluster is at feature level {current}; it rises one by one"),
        Cause::PeerAt { peer, address } => format!("peer {peer} is at {address}"),
        Cause::GroupAt { group, target } => format!("{group} is at {target}"),
        Cause::WindowExists { id, group, window } => format!("window {id} of {group} is {window}"),
        Cause::NodeHeld { node } => format!("node {node} is held"),
        Cause::NodeNotHeld { node } => format!("nobody holds node {node}"),
        Cause::SetHealthy { node } => format!("node {node} counts as healthy"),
        Cause::SetUnhealthy { node } => format!("node {node} counts as unhealthy"),
        Cause::NoOverride { node } => format!("node {node} is what its checks say"),
        Cause::RolloutIs { rollout, status } => format!("rollout {rollout} is {status}"),
        Cause::Approved { rollout } => format!("rollout {rollout} is approved"),
        Cause::NotPaused { rollout } => {
            format!("rollout {rollout} is not paused; `rollcall explain` says what it waits on")
        }
        Cause::RollingBack { rollout } => {
            format!("rollout {rollout} is going back; `rollcall rollout stop` leaves nodes as they are")
        }
        Cause::RolledBack { rollout } => format!("rollout {rollout} is back where it came from"),
        Cause::NextAllowed { rollout } => format!("rollout {rollout} may take its next step"),
        Cause::StepEnded { node, phase } => format!("the step of {node} has {phase}"),
        Cause::BeingSkipped { node } => format!("{node} is being left out"),
        Cause::PeerHasKey { peer } => format!("peer {peer} has this key"),
        Cause::KeyRevoked { key } => format!("key {key} is revoked"),
        Cause::ClusterIs { mode } => format!("the cluster is {mode}"),
        Cause::ClearAllowed { node } => format!("{node} may connect without TLS"),
        Cause::UserIs { user, grant } => format!("{user} is {grant}"),
        Cause::NotSuspended { user } => format!("{user} is not suspended"),
        Cause::NoApprovalNeeded { rollout } => format!("it waits for no approval; `rollcall explain {rollout}`"),
        Cause::ApproveFirst { rollout } => format!("`rollcall rollout approve {rollout}` or `deny` first"),
        Cause::ResumeFirst { rollout } => format!("`rollcall rollout resume {rollout}` first"),
        Cause::NoBatchWaits => "no batch waits; `promote --full` lets all later ones begin".to_owned(),
        Cause::NothingToResume { rollout } => {
            format!("nothing pauses it; see `rollcall explain {rollout}` for what it waits on")
        }
        Cause::SeeExplain { rollout } => format!("see `rollcall explain {rollout}`"),
        Cause::RetryOrSkip { rollout } => {
            format!("`rollcall rollout retry {rollout}` or `skip`, or start a rollout to another release")
        }
        Cause::RepairMember { node } => {
            format!("mend {node}, or start a rollout to another release, or `rollcall node set-health {node} healthy`")
        }
        Cause::BringNodeBack { rollout, node } => format!(
            "bring {node} back, or `rollcall rollout skip {rollout} --node {node}`, or `rollcall node remove {node} --force`"
        ),
        Cause::NoFailedStep => "there is no failed step to try again; `resume` goes on".to_owned(),
        Cause::NoBlockedStep => "no step waits for a hook or for the end of a process".to_owned(),
        Cause::PackageMissing => "a new group needs one: origin/name".to_owned(),
        Cause::PackageFixed { package } => format!("is {package} for good; declare another group"),
        Cause::BelowOne => "must be at least 1".to_owned(),
        Cause::ZeroDuration => "must be longer than 0s".to_owned(),
        Cause::NotLonger { value, other_key, other } => {
            format!("is {value}, and must be longer than {other_key}, which is {other}")
        }
        Cause::InvalidAmount { amount } => {
            format!("\"{amount}\" is neither a count from 1 on nor a percentage from 1% to 100%")
        }
        Cause::RatioUnused { action } => {
            format!("has a meaning with failure_action = \"continue\" only, not \"{action}\"")
        }
        Cause::InventoryEmpty => "order = \"inventory\" needs the names of the members here".to_owned(),
        Cause::NamedTwice { name } => format!("names {name:?} twice"),
        Cause::UnknownMember { name } => format!("{name} is no member"),
        Cause::MembersMissing { nodes } => format!("it doesn't name {nodes}"),
        Cause::UnknownTimeZone { zone } => {
            format!("{zone:?} is no time zone that this version knows; one is Europe/Berlin")
        }
        Cause::NotATimeOfDay => "must lie between 00:00 and 23:59".to_owned(),
        Cause::WindowOverlaps { length, gap } => format!("is {length}, and the window comes again after {gap}"),
        Cause::WindowTwice { window } => format!("{window} stands there twice"),
        Cause::InThePast { at, now } => format!("{at} is over; by the leader's clock it is {now}"),
        Cause::EndsBeforeStart { until, from } => format!("{until} isn't after its beginning, {from}"),
        Cause::ChangedNoRelease { rollout } => format!("{rollout} changed no release"),
        Cause::NotOfGroup { rollout } => format!("{rollout} is none of its rollouts, or not kept any more"),
        Cause::NoEarlierTarget => "no other target was ever reached".to_owned(),
        Cause::ReplacementHasOneUse => "an invitation that replaces a node has one use".to_owned(),
        Cause::RoleMissing => "give one of viewer, operator, approver and admin".to_owned(),
        Cause::RoleNotForBearer => "a bearer key is a viewer or an operator".to_owned(),
        Cause::RoleNotLimitable => {
            "only operators and approvers can be limited to groups; leave out `--groups`".to_owned()
        }
        Cause::TtlOutOfRange { max } => format!("must be between 1ms and {max}"),
        Cause::TooManyPatterns { max } => format!("at most {max} patterns; use '*' to match more"),
        Cause::PatternMatchesNoGroup => {
            "a group's name has two parts; write it like redis.default or 'redis.*'".to_owned()
        }
        // Plain text. The codes of later levels don't occur here.
        other => other.to_string(),
    }
}

fn except(skipped: u64) -> String {
    match skipped {
        0 => String::new(),
        1 => ", but one that was left out".to_owned(),
        count => format!(", but {count} that were left out"),
    }
}
