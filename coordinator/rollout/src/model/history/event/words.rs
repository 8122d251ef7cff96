//! The one-line text of each event.

use std::fmt;

use super::Event;
use crate::model::answer::Time;
use crate::model::state::{LockChange, PeerStanding};

fn in_words(standing: PeerStanding) -> &'static str {
    match standing {
        PeerStanding::Learner => "a learner",
        PeerStanding::CaughtUp => "caught up",
        PeerStanding::Lagging => "far behind",
        PeerStanding::Silent => "silent",
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ClusterInitialized { cluster_id } => write!(f, "cluster {cluster_id} initialised"),
            Self::ClusterRecovered { cluster_id, former_cluster_id: Some(former), former_revision, peer } => {
                let kept = format!("{former} up to revision {former_revision}");
                write!(f, "cluster {cluster_id} recovered from {kept}, with peer {peer} alone")
            }
            Self::ClusterRecovered { cluster_id, former_cluster_id: None, peer, .. } => {
                write!(f, "cluster {cluster_id} recovered from an empty one, with peer {peer} alone")
            }
            Self::ProfileSet { name, page_url } => {
                let name = if name.is_empty() { "no name".to_owned() } else { format!("the name {name:?}") };
                let page = if page_url.is_empty() { "no page URL".to_owned() } else { format!("the page {page_url}") };
                write!(f, "the cluster has {name} and {page}")
            }
            Self::Access(event) => event.fmt(f),
            Self::Store(event) => event.fmt(f),
            Self::Notify(event) => event.fmt(f),
            Self::Task(event) => event.fmt(f),
            Self::Alerts(event) => event.fmt(f),
            Self::PeerAdded { peer, address } => write!(f, "peer {peer} at {address} added"),
            Self::PeerMoved { peer, address } => write!(f, "peer {peer} is at {address} from now on"),
            Self::PeerRemoved { peer } => write!(f, "peer {peer} removed"),
            Self::PeerDescribed { peer, machine_id, version } if machine_id.is_empty() => {
                write!(f, "peer {peer} runs version {version}")
            }
            Self::PeerDescribed { peer, machine_id, version } => {
                write!(f, "peer {peer} runs version {version} on machine {machine_id}")
            }
            Self::PeerStandingChanged { peer, standing } => write!(f, "peer {peer} is {}", in_words(*standing)),
            Self::Schedule(event) => event.fmt(f),
            Self::Problem(event) => event.fmt(f),
            Self::PackagesInstalled { name, installation, .. } | Self::OffersInstalled { name, installation, .. } => {
                write!(f, "{name} installed {installation}")
            }
            Self::LeaderChanged { peer } => write!(f, "peer {peer} leads"),
            Self::GroupApplied { group } => write!(f, "{group} declared"),
            Self::GroupDeleted { group } => write!(f, "{group} deleted"),
            Self::AssignmentChanged { group } => write!(f, "the assignment of {group} changed"),
            Self::AssignmentProposed { group } => write!(f, "an adoption by {group} waits for its approval"),
            Self::AssignmentApproved { group } => write!(f, "the adoption by {group} was approved"),
            Self::ChannelCreated { channel } => write!(f, "channel {channel} created"),
            Self::ChannelDeleted { channel } => write!(f, "channel {channel} deleted"),
            Self::ReleasePromoted { release, channel, .. } => write!(f, "{release} promoted into {channel}"),
            Self::ReleaseDemoted { release, channel } => write!(f, "{release} demoted out of {channel}"),
            Self::Lock { name, purpose, change: LockChange::Entered(phase), .. } => {
                write!(f, "lock of {name} for {purpose:?}: {phase}")
            }
            Self::Lock { name, purpose, change, .. } => write!(f, "lock of {name} for {purpose:?}: {change}"),
            Self::RolloutStarted { rollout, group, kind, .. } if kind.is_restart() => {
                write!(f, "{rollout} started: {kind} of {group}")
            }
            Self::RolloutStarted { rollout, group, target, kind } => {
                write!(f, "{rollout} started: {kind} of {group} to {target}")
            }
            Self::RolloutPaused { rollout, cause, .. } => write!(f, "{rollout} paused: {cause}"),
            Self::RolloutResumed { rollout, .. } => write!(f, "{rollout} resumed"),
            Self::RolloutEnded { rollout, status, .. } => write!(f, "{rollout} ended: {status}"),
            Self::RolloutNotStarted { target, detail, .. } => write!(f, "no rollout to {target}: {detail}"),
            Self::RecoveryWaived { name, .. } => write!(f, "the unfinished turn of {name} was revoked"),
            Self::PeerHostConfirmed { name, peer, .. } => write!(f, "{name} is confirmed as the host of peer {peer}"),
            Self::StartRefused { target, refusal, .. } => write!(f, "no rollout to {target}: {refusal}"),
            Self::RolloutApproved { rollout, .. } => write!(f, "{rollout} approved"),
            Self::MoveAwaitsApproval { rollout, moved, .. } => {
                write!(f, "{rollout} would change the packages of {moved}, and needs an approval for it")
            }
            Self::MoveApproved { rollout, moved, .. } => write!(f, "{rollout} approved for {moved}"),
            Self::RollbackBegun { rollout, why, .. } => write!(f, "{rollout} rolls back: {why}"),
            Self::BatchDone { rollout, batch, awaits_promotion: true, .. } => {
                write!(f, "{rollout} batch {batch} done; the next one awaits its promotion")
            }
            Self::BatchDone { rollout, batch, .. } => write!(f, "{rollout} batch {batch} done"),
            Self::BatchPromoted { rollout, batch, .. } => write!(f, "{rollout} batch {batch} promoted"),
            Self::NextAllowed { rollout, .. } => write!(f, "{rollout} may take its next step"),
            Self::MemberWentBad { rollout, name, detail, .. } => {
                write!(f, "{name} became unhealthy after its update in {rollout}: {detail}")
            }
            Self::GroupOpened { group } => write!(f, "{group} may be updated from now on"),
            Self::GroupClosed { group, why } => write!(f, "{group} may not be updated now: {why}"),
            Self::WindowAdded { group, window } => write!(f, "{group} has window {window}"),
            Self::WindowRemoved { group, window } => write!(f, "window {window} of {group} removed"),
            Self::FreezeCreated { freeze } => write!(f, "freeze {freeze} created"),
            Self::FreezeLifted { freeze } => write!(f, "freeze {freeze} lifted"),
            Self::ReleaseQuarantined { release, why } => write!(f, "{release} quarantined: {why}"),
            Self::QuarantineLifted { release } => write!(f, "{release} is out of quarantine"),
            Self::StepSkipped { rollout, name, cause, .. } => write!(f, "{name} skipped in {rollout}: {cause}"),
            Self::StepForced { name, timeout, .. } => {
                write!(f, "{name} continues without waiting for the hook: {timeout}")
            }
            Self::TokenRevoked { name, fence, .. } => write!(f, "the token of {name} with fence {fence} was revoked"),
            Self::NodeHeld { name, .. } => write!(f, "{name} held"),
            Self::NodeReleased { name, .. } => write!(f, "{name} released"),
            Self::NodeTakenOut { name, until, waives_majority, .. } => {
                write!(f, "{name} taken out")?;
                until.iter().try_for_each(|until| write!(f, " until {}", Time(*until)))?;
                if *waives_majority { f.write_str(", with the majority waived") } else { Ok(()) }
            }
            Self::NodeReturning { name, group, kind, .. } => write!(f, "{name} first does a missed {kind} of {group}"),
            Self::RecheckMissed { name, group, has_failed, .. } => {
                let how = if *has_failed { "failed" } else { "not answered" };
                write!(f, "{group} on {name} has {how} the check for another node's turn")
            }
            Self::NodeBroughtIn { name, .. } => write!(f, "{name} brought in"),
            Self::NodeLetGo { name, .. } => write!(f, "{name} may go down although other members are worse off"),
            Self::HealthOverridden { name, is_healthy, .. } => match is_healthy {
                Some(true) => write!(f, "an operator set {name} to healthy"),
                Some(false) => write!(f, "an operator set {name} to unhealthy"),
                None => write!(f, "the health override of {name} was removed"),
            },
            Self::StepQueued { rollout, name, .. } => write!(f, "{name} queued in {rollout}"),
            Self::StepEntered { name, phase, .. } => write!(f, "{name} {phase}"),
            Self::StepTurned { name, turn, .. } => write!(f, "{name} turns back: {turn}"),
            Self::StepSoaked { name, .. } => write!(f, "{name} stayed healthy through its soak"),
            Self::FeatureLevelRaised { level } => write!(f, "the cluster uses feature level {level} from now on"),
            #[cfg(debug_assertions)]
            Self::LevelTried { level } => write!(f, "feature level {} was tried", level.0),
            Self::ServiceKilled { name, .. } => {
                write!(f, "the service on {name} was killed or ended uncleanly during its stop")
            }
            Self::StepSoakLost { name, detail, .. } => {
                write!(f, "{name} must repeat its health verification: {detail}")
            }
            Self::StepFailed { name, phase, reason, detail, .. } => {
                write!(f, "{name} failed while {phase}: {reason}: {detail}")
            }
            Self::StepRebooted { name, reboots, .. } => write!(f, "{name} is back from reboot {reboots} of its step"),
            Self::TokenGranted { rollout, name, fence, .. } => {
                write!(f, "{name} got the token of {rollout} with fence {fence}")
            }
            Self::TokenEnded { name, fence, .. } => write!(f, "{name} gave up the token with fence {fence}"),
            Self::NodeJoined { name, .. } => write!(f, "{name} joined"),
            Self::NodeRemoved { name, .. } => write!(f, "{name} removed"),
            Self::NodeReplaced { name, new, new_name: None, .. } => write!(f, "{name} replaced by node {new}"),
            Self::NodeReplaced { name, new_name: Some(new), .. } => write!(f, "{name} replaced by {new}"),
            Self::SessionOpened { name, host, .. } => write!(f, "{name} connected to peer {host}"),
            Self::SessionClosed { name, .. } => write!(f, "{name} disconnected"),
            Self::NodeDeparted { name, .. } => write!(f, "{name} departed"),
            Self::NodeRebooted { name, .. } => write!(f, "{name} rebooted"),
            Self::MemberJoined { name, group, .. } => write!(f, "{name} is a member of {group}"),
            Self::MemberLeft { name, group, .. } => write!(f, "{name} left {group}"),
            Self::HealthChanged { name, from, to, detail, .. } if detail.is_empty() => {
                write!(f, "{name} {from} → {to}")
            }
            Self::HealthChanged { name, from, to, detail, .. } => write!(f, "{name} {from} → {to}: {detail}"),
            Self::RoleChanged { name, primary: true, .. } => write!(f, "{name} became primary"),
            Self::RoleChanged { name, primary: false, .. } => write!(f, "{name} stopped being primary"),
            Self::ReleaseChanged { name, to: Some(to), .. } => write!(f, "{name} runs {to}"),
            Self::ReleaseChanged { name, to: None, .. } => write!(f, "{name} runs no release any more"),
            Self::ReleasePrefetched { name, release, .. } => write!(f, "{name} has {release}"),
            Self::PrefetchFailed { name, release, reason, detail, .. } => {
                write!(f, "{name} can't get {release}: {reason}: {detail}")
            }
        }
    }
}
