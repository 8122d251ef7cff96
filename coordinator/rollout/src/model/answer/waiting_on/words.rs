//! Each reason for waiting as text. It completes the sentence "it waits on …".

use std::fmt;

use rollcall_ident::{PeerId, mask_secrets};

use super::{WaitingOn, failure_of};
use crate::model::policy::in_words;

/// Masks a person's reason, because version 0.7 has stored it whole.
///
/// DETERMINISM: the rules for secrets may change, so `apply` stores the alternate form, which masks nothing.
fn write_reason(f: &mut fmt::Formatter<'_>, reason: Option<&str>) -> fmt::Result {
    match reason {
        None => Ok(()),
        Some(reason) if f.alternate() => write!(f, ": {reason}"),
        Some(reason) => write!(f, ": {}", mask_secrets(reason)),
    }
}

impl fmt::Display for WaitingOn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Paused { causes } => {
                let causes: Vec<String> = causes.iter().map(ToString::to_string).collect();
                write!(f, "paused: {}", causes.join(", "))
            }
            Self::Ended => f.write_str("nothing: it has ended"),
            Self::Approval => f.write_str("the approval of a second person"),
            Self::ApprovalFor { groups } => {
                let groups: Vec<&str> = groups.iter().map(|group| group.as_str()).collect();
                write!(f, "the approval of a second person for {}, whose packages it changes", groups.join(", "))
            }
            Self::ApprovalOfMachines { groups } => {
                let groups: Vec<&str> = groups.iter().map(|group| group.as_str()).collect();
                write!(f, "the approval of a second person for the machines of {}", groups.join(", "))
            }
            Self::Planning { nodes } => write!(f, "the plans and downloads of {nodes}"),
            Self::InTask { node, rollout } => write!(f, "{node}, which has its turn in {rollout}"),
            Self::AdminMissing { node } => write!(f, "missing rights for {node}, which hosts a peer or has no group"),
            Self::CommandRuns { node } => write!(f, "the command on {node}"),
            Self::Promotion { batch } => write!(f, "the promotion of batch {batch}"),
            Self::Next => f.write_str("`rollout next`: mode is manual"),
            Self::Delay => f.write_str("the delay after a batch"),
            Self::BatchRuns { batch } => write!(f, "the end of batch {batch}"),
            Self::OutsideWindow { opens_at: Some(at) } => {
                write!(f, "a maintenance window; the next one opens at {}", in_words(*at))
            }
            Self::OutsideWindow { opens_at: None } => f.write_str("a maintenance window"),
            Self::Frozen { freeze, until, reason } => {
                write!(f, "freeze {freeze}")?;
                match until {
                    Some(until) => write!(f, " until {}", in_words(*until))?,
                    None => f.write_str(" until it is lifted")?,
                }
                write_reason(f, reason.as_deref())
            }
            Self::Quarantined { release } => write!(f, "the quarantine of {release}"),
            Self::NodeHeld { node, by, reason } => {
                write!(f, "{node}, which {by} holds")?;
                write_reason(f, reason.as_deref())
            }
            Self::Prefetching { nodes } => write!(f, "{nodes} fetching the release"),
            Self::Downloading { nodes, node, progress } => {
                write!(f, "{nodes} fetching the release ({node}: {progress})")
            }
            Self::PrefetchFailed { nodes, why } => match failure_of(why) {
                ("preflight" | "preflight_waits" | "unit", detail) => write!(f, "the checks on {nodes}: {detail}"),
                _ => write!(f, "the release can't be fetched by {nodes} ({why})"),
            },
            Self::ContentsDiffer { nodes, others } if others.named().is_empty() => {
                write!(f, "{nodes}, whose copy of the release differs from that of the updated members")
            }
            Self::ContentsDiffer { nodes, others } => {
                write!(f, "{nodes}, whose copy of the release differs from that of {others}")
            }
            Self::NoWayBack { nodes, why } => write!(f, "a go-ahead, because {nodes} could not be rolled back: {why}"),
            Self::MajorityNeeded { nodes, voters } if nodes.named().is_empty() => {
                write!(f, "more voters: the service needs a majority, and has only {voters}")
            }
            Self::MajorityNeeded { nodes, voters } => {
                write!(f, "{nodes} not known healthy; the service needs a majority of its {voters} voters")
            }
            Self::BudgetExhausted { nodes, max_unavailable } => {
                write!(f, "{nodes} not known healthy; at most {max_unavailable} may be down")
            }
            Self::StepsInFlight { nodes, max_parallel } => {
                write!(f, "the step of {nodes}; at most {max_parallel} may run at a time")
            }
            Self::OrderTurn { before } => write!(f, "{before}, which is before it in the order"),
            Self::PrimaryLast { before } => write!(f, "{before}: the primary goes last"),
            Self::QuorumGuard { node, hosted, voters: 0, .. } => {
                write!(f, "the leader's report on the peers: {} on the machine of {node}", hosted_peers(hosted))
            }
            Self::QuorumGuard { node, hosted, missing, remaining, voters, needed } => {
                let (hosted, missing) = (hosted_peers(hosted), peers(missing));
                write!(f, "{hosted} on the machine of {node}: without it {remaining} of {voters} peers would be left")?;
                write!(f, ", and {needed} are needed")?;
                if missing.is_empty() { Ok(()) } else { write!(f, " ({missing} can't be counted on now)") }
            }
            Self::LeaderMoves { node, leader } => {
                write!(f, "peer {leader} on the machine of {node} to hand its leadership over")
            }
            Self::NodeAway { node, departed: false } => write!(f, "{node}, which is not connected"),
            Self::NodeAway { node, departed: true } => write!(f, "{node}, which has departed"),
            Self::TokenElsewhere { node, group, rollout } => {
                write!(f, "{node}, which holds a token of {group} in {rollout}")
            }
            Self::StepRuns { node, phase } => write!(f, "{node} {phase}"),
            Self::TurningBack { node } => write!(f, "{node} turning back"),
            Self::HealthNotGood { node, detail } if detail.is_empty() => write!(f, "{node} to become healthy"),
            Self::HealthNotGood { node, detail } => write!(f, "{node} to become healthy: {detail}"),
            Self::Soak { node } => write!(f, "{node} to stay healthy through its soak"),
            Self::StepFailed { node, reason } => write!(f, "{node} failed: {reason}"),
            Self::NodeLocked { node } => write!(f, "{node}, which holds a lock"),
            Self::AgentTooOld { node } => write!(f, "{node}, whose agent is too old for restarts and reboots"),
            Self::UncoveredTurn { nodes } if nodes.named().len() > 1 => {
                write!(f, "{nodes}; no further node without a budget may be down")
            }
            Self::UncoveredTurn { nodes } => write!(f, "{nodes}; nodes without a budget go one at a time"),
            Self::OtherService { node, on } => write!(f, "{node}: {on}"),
            Self::RightsMissing { node, group } => {
                write!(f, "missing rights for {group}, whose member on {node} would go down too")
            }
            Self::HostsPeerUnconfirmed { node } => write!(f, "the unconfirmed `hosts_peer` of {node}"),
            Self::SetBudgetExhausted { set, nodes, max_unavailable } => {
                write!(f, "{nodes} not known healthy in set {set}; at most {max_unavailable} of a set may be down")
            }
            Self::SetsUnknown { node, nodes } => {
                write!(
                    f,
                    "{nodes} not known healthy; the sets of {node} are unknown, so it conflicts with every member"
                )
            }
            Self::PrimaryLastInSet { set } => write!(f, "the replicas of set {set}: its primary goes last"),
            Self::FirstAlone { node } => write!(f, "the step of {node}: the first member goes alone"),
            Self::LastServing { nodes } => write!(f, "{nodes}, because no other member can serve"),
            Self::OtherDomain { label, own, other, nodes } => {
                write!(f, "{nodes} not known healthy")?;
                match other {
                    Some(other) => write!(f, " in {label} {other}")?,
                    None => write!(f, ", without the label {label}")?,
                }
                match own {
                    Some(own) => write!(f, "; members of {label} {own} go down only while all others are healthy"),
                    None => write!(f, "; a member without the label {label} goes alone"),
                }
            }
            Self::OutMajority { set, nodes, members } => {
                let whole = set.as_ref().map_or_else(|| "the group".to_owned(), |set| format!("set {set}"));
                write!(f, "{nodes} out or not known healthy; {whole} keeps a majority of its {members} members")
            }
            Self::NodeOut { node } => write!(f, "{node}, which is out"),
            Self::EarlierWaiter { node, rollout: Some(rollout) } => {
                write!(f, "the step of {node} in {rollout}, which is ahead in the queue")
            }
            Self::EarlierWaiter { node, rollout: None } => write!(f, "the lock of {node}, which is ahead in the queue"),
            Self::MemberKept { node } => write!(f, "{node}, which must keep its release"),
            Self::MovedHop { node, group, why } => write!(f, "{group} on {node}, whose package it would change: {why}"),
            Self::CannotDrain { node, group, why } => write!(f, "{group} on {node}, which can't be drained: {why}"),
            Self::MemberNotBack { node } => write!(f, "{node}, which has had its turn and is now down in other work"),
            Self::UnitChecks { nodes } => write!(f, "a check of the units that ran before the patch on {nodes}"),
            Self::Rechecks { node, nodes } => write!(f, "a fresh health check of {nodes}, before {node} goes on"),
            Self::HooksMissing { node, group, release } => {
                write!(f, "{group} on {node}, which can't be drained without the hooks of {release}")
            }
            Self::HookSwap { node } => write!(f, "{node}, which swaps its hooks once no other work has it"),
            Self::MemberRestarted { node, group } => {
                write!(f, "{group} on {node}, which was stopped or restarted after its turn and must soak again")
            }
            Self::MembersBehind { nodes } => {
                write!(f, "{nodes}, which must be healthy on the target, and neither held nor out")
            }
            Self::Alerts(wait) => write!(f, "{wait}"),
            Self::Patch(wait) => write!(f, "{wait}"),
            Self::Nothing => f.write_str("nothing"),
            Self::MachineNeeded { node, group, on } => {
                write!(f, "{group}, which can't spare its member on the machine of {node}: ")?;
                on.fmt(f)
            }
        }
    }
}

/// `peers 1, 2`; empty for none.
fn peers(ids: &[PeerId]) -> String {
    let names: Vec<String> = ids.iter().map(ToString::to_string).collect();
    match names.len() {
        0 => String::new(),
        1 => format!("peer {}", names.join("")),
        _ => format!("peers {}", names.join(", ")),
    }
}

/// A node without a known peer waits for the quorum only if it can't be matched.
fn hosted_peers(hosted: &[PeerId]) -> String {
    if hosted.is_empty() { "a peer that may run".to_owned() } else { peers(hosted) }
}
