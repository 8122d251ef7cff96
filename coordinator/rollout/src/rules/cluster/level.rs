//! Feature levels let all peers change their behaviour at the same log entry.
//!
//! The state holds the cluster's level, and a build knows the levels up to [`known_level`]. The leader raises the level
//! by one ([`next_level`]) once every peer knows the next. Versions can therefore be mixed during an upgrade. An older
//! peer that starts after the raise stops at the first entry or snapshot that it doesn't know, and never skips one.
//!
//! Below [`SERVING_LEVEL`], a peer proposes only what the next raise needs ([`level_to_propose`]). The rules of earlier
//! levels therefore serve only the replay of old logs.
//!
//! [`rollcall_ident::Feature`] lists what each level brings.

use rollcall_ident::{FEATURE_LEVEL, Feature, SERVING_LEVEL};

use crate::model::log::{Command, LogEntry, Report};
use crate::model::notify::NotifyCommand;
use crate::model::schedule::ScheduleVerb;
use crate::model::state::{Node, Peer, RolloutKind, State};
use crate::model::task::TaskProgress;

/// The highest level that this build knows.
#[must_use]
pub fn known_level() -> u32 {
    #[cfg(debug_assertions)]
    if crate::model::testing::next_release::is_played() {
        return FEATURE_LEVEL + 1;
    }
    FEATURE_LEVEL
}

/// This build is too old for the cluster's feature level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the cluster is at feature level {found}, and this binary ({version}) knows levels up to {known}: its peers were \
     upgraded, and no older release can take part any more. Start this peer with the release that the others run, or a \
     newer one; its data is as it was",
    version = env!("CARGO_PKG_VERSION"),
    known = known_level()
)]
pub struct TooOld {
    /// The level of the cluster.
    pub found: u32,
}

/// Checks that this build knows `level`.
///
/// # Errors
/// [`TooOld`]
pub fn check_level(level: u32) -> Result<(), TooOld> {
    if level <= known_level() { Ok(()) } else { Err(TooOld { found: level }) }
}

impl LogEntry {
    /// Whether this build can apply it.
    ///
    /// # Errors
    /// [`TooOld`]: it raises the level beyond what this build knows.
    pub fn check_level(&self) -> Result<(), TooOld> {
        match self.proposal.command {
            Command::RaiseFeatureLevel { level } => check_level(level),
            _ => Ok(()),
        }
    }
}

impl State {
    /// Whether the cluster's level is high enough for this build to serve it.
    #[must_use]
    pub fn is_at_serving_level(&self) -> bool {
        self.feature_level >= SERVING_LEVEL
    }
}

/// The lowest level at which a peer may propose this command.
#[must_use]
pub fn level_to_propose(command: &Command) -> u32 {
    match command.without_proof() {
        // A raise needs the word of every peer, so a peer that has moved or is dead must not block it for good.
        Command::InitCluster { .. }
        | Command::AddPeer { .. }
        | Command::MovePeer { .. }
        | Command::RemovePeer { .. }
        | Command::DescribePeer { .. }
        | Command::RaiseFeatureLevel { .. } => 0,
        Command::Notify(note) if matches!(**note, NotifyCommand::NoteRecipients { .. }) => {
            Feature::MailDelivery.level()
        }
        Command::StartTask(request) if request.job.names_packages() => Feature::UrgentFixes.level(),
        Command::Schedule(command) if command.verb.is_of_staging() => Feature::Staging.level(),
        _ if command.accepting_part().is_some() => Feature::TurnGuards.level(),
        _ => SERVING_LEVEL,
    }
}

/// The next level, if this build and every peer know it.
#[must_use]
pub fn next_level(state: &State) -> Option<u32> {
    let next = state.feature_level + 1;
    let is_known = next <= known_level() && !state.peers.is_empty() && first_peer_below(state, next).is_none();
    (state.cluster_id.is_some() && is_known).then_some(next)
}

/// What the leader proposes as soon as the cluster is at `level`.
#[must_use]
pub fn first_of_level(level: u32) -> Option<Command> {
    #[cfg(debug_assertions)]
    if level > FEATURE_LEVEL {
        return Some(Command::TryLevel(crate::model::testing::next_release::NewLevel(level)));
    }
    let _ = level;
    None
}

/// The feature without which `apply` refuses the command before it looks at anything else.
pub(crate) fn feature_of_command(command: &Command) -> Option<Feature> {
    Some(match command {
        Command::StartRestart { .. } => Feature::Restarts,
        Command::StartReload { .. } | Command::StartRollout { kind: RolloutKind::Reload, .. } => Feature::Reloads,
        Command::StartFinalize { .. } | Command::StartRollout { kind: RolloutKind::Finalize, .. } => {
            Feature::Finalization
        }
        Command::StartTask(request) if request.job.run().is_some_and(|run| run.masked_arguments.is_some()) => {
            Feature::MaskedEvents
        }
        Command::StartTask(request) if request.job.names_packages() => Feature::UrgentFixes,
        Command::StartTask(request) if request.job.rollback().is_some() => Feature::PatchRollbacks,
        Command::StartTask(request) if request.terms.are_set() => Feature::KeepGoing,
        Command::StartUpgrade(upgrade) if upgrade.copy.is_some() || upgrade.request.is_some() => {
            Feature::PlannedUpgrades
        }
        Command::FreeSuspects { .. } => Feature::KeepGoing,
        Command::OpenSessionAfterStops { .. } => Feature::PlannedStops,
        Command::StartTask(request) if request.job.reloads() => Feature::Reloads,
        Command::StartRollout { kind, .. } if kind.is_restart() => Feature::Restarts,
        Command::ConfirmPeerHost { .. } => Feature::ConfirmedHosts,
        Command::TakeNodeOut { .. } | Command::BringNodeIn { .. } => Feature::NodesOut,
        Command::ForceNodeIn { .. } => Feature::DrainFacts,
        Command::TakeBack { .. } => Feature::WayBack,
        Command::NoteProblems(_) => Feature::Vigilance,
        Command::AddWindow { window, .. } if window.is_monthly() => Feature::MonthlyCalendars,
        Command::Schedule(command) => match &command.verb {
            verb if verb.is_of_staging() => Feature::Staging,
            ScheduleVerb::Set(spec) if spec.window.is_monthly() => Feature::MonthlyCalendars,
            ScheduleVerb::Set(spec) if spec.patch.rules.ungrouped_parallel > 0 => Feature::UngroupedParallel,
            ScheduleVerb::Set(spec) if spec.patch.rules.rolls_back_on_failure => Feature::PatchRollbacks,
            ScheduleVerb::Set(spec) if !spec.patch.rules.accepted_risks.is_empty() => Feature::MachineGuards,
            ScheduleVerb::NoteScans { .. } => Feature::Remainders,
            ScheduleVerb::SetWithPing(..) | ScheduleVerb::NotePing { .. } => Feature::MailAndPings,
            _ => Feature::Schedules,
        },
        Command::DeleteAdoptedGroup { .. } => Feature::Schedules,
        Command::NamePeer { .. } => Feature::PeerNames,
        Command::LetNodeGo { .. } => Feature::OrderedHealth,
        Command::SetProfile(_) => Feature::ClusterProfile,
        Command::StartTask(request) if !request.job.kind().takes_turns() => Feature::RunNow,
        Command::StartTask(request) if request.job.ungrouped_parallel() > 1 => Feature::UngroupedParallel,
        Command::StartTask(request) if request.job.removes_old_kernels() => Feature::PatchRemovals,
        Command::StartTask(_) => Feature::Tasks,
        Command::Alerts(command) => command.feature(),
        _ => return None,
    })
}

/// Whether the node's agent can read the orders of such a step. Every agent that restarts can also reboot.
pub(crate) fn knows_kind(node: &Node, kind: RolloutKind) -> bool {
    match kind {
        RolloutKind::Reload => node.knows(Feature::Reloads),
        RolloutKind::Finalize => node.knows(Feature::Finalization),
        RolloutKind::Update | RolloutKind::Rollback | RolloutKind::CatchUp => true,
        RolloutKind::Restart | RolloutKind::Reboot => true,
    }
}

/// The feature without which `apply` refuses an agent's report.
pub(crate) fn feature_of_report(report: &Report) -> Option<Feature> {
    match report {
        Report::Status(_)
        | Report::Step(_)
        | Report::Prefetch(_)
        | Report::Checked(_)
        | Report::FetchedToReboot(_)
        | Report::LeftBehind(_) => None,
        Report::Machine(_) => Some(Feature::Locks),
        Report::Sequence(_) => Some(Feature::Disruptions),
        Report::Described(..) | Report::Fetched(_) | Report::Downloading(_) => Some(Feature::Facts),
        Report::Task(report) if matches!(report.progress, TaskProgress::Waits(_)) => Some(Feature::PatchRemarks),
        Report::Task(report) | Report::TaskAfterKill(report, _)
            if matches!(report.progress, TaskProgress::ScriptFailed(..)) =>
        {
            Some(Feature::PatchRollbacks)
        }
        Report::Task(report) | Report::TaskAfterKill(report, _)
            if matches!(report.progress, TaskProgress::TriesKernel(_) | TaskProgress::FellBack(..)) =>
        {
            Some(Feature::KernelTrials)
        }
        Report::UnitsWithout(..) => Some(Feature::PatchRollbacks),
        Report::TaskSupport(support) if support.lacks_systemd => Some(Feature::TurnGuards),
        Report::TaskSupport(_) | Report::Task(_) => Some(Feature::Tasks),
        Report::TaskAfterKill(..) => Some(Feature::OneTurn),
        Report::Units(_) => Some(Feature::UnitChecks),
        Report::Installed(_) => Some(Feature::UpdateEvidence),
        Report::InstalledOffers(..) => Some(Feature::UrgentFixes),
        Report::HeardAfter(_) => Some(Feature::NodeCopies),
        Report::AheadOfLog(_) => Some(Feature::RevertedLog),
        Report::Pending(_) => Some(Feature::PendingUpdates),
        Report::Losses(_) => Some(Feature::TurnGuards),
    }
}

/// The first peer that doesn't know `level`, and the level that it has reported, if any.
pub(crate) fn first_peer_below(state: &State, level: u32) -> Option<(rollcall_ident::PeerId, Option<u32>)> {
    let known = |peer: &Peer| peer.facts.as_ref().map(|facts| facts.feature_level);
    state.peers.values().map(|peer| (peer.id, known(peer))).find(|(_, known)| known.is_none_or(|known| known < level))
}

#[cfg(test)]
mod tests {
    use rollcall_ident::{ClusterId, PeerId, Revision};

    use super::*;
    use crate::model::answer::{Rejection, Reply};
    use crate::model::log::Proposal;
    use crate::model::state::PeerFacts;

    fn apply(state: &mut State, command: Command) -> Result<Reply, Rejection> {
        let entry = LogEntry::new(state.now(), Proposal::internal(command));
        state.apply(Revision(state.revision().0 + 1), &entry).outcome
    }

    fn describe(state: &mut State, peer: u64, feature_level: u32) {
        let facts = PeerFacts { machine_id: String::new(), version: "0.1.0".to_owned(), feature_level };
        apply(state, Command::DescribePeer { peer: PeerId(peer), facts }).unwrap();
    }

    #[test]
    fn level_rises_by_one_when_every_peer_knows_it() {
        let mut state = State::default();
        assert_eq!(next_level(&state), None, "there is no cluster");
        apply(&mut state, Command::InitCluster { cluster_id: ClusterId([1; 16]) }).unwrap();
        apply(&mut state, Command::AddPeer { address: "p1:1".to_owned() }).unwrap();
        apply(&mut state, Command::AddPeer { address: "p3:1".to_owned() }).unwrap();
        let lacks = |known| Err(Rejection::PeerLacksLevel { peer: PeerId(3), known, level: 2 });
        describe(&mut state, 1, FEATURE_LEVEL + 1);
        assert_eq!(apply(&mut state, Command::RaiseFeatureLevel { level: 2 }), lacks(0), "it hasn't said anything");
        describe(&mut state, 3, 1);
        assert_eq!(apply(&mut state, Command::RaiseFeatureLevel { level: 2 }), lacks(1));
        assert_eq!(next_level(&state), None);
        describe(&mut state, 3, 2);
        for wrong in [1, 3] {
            assert!(apply(&mut state, Command::RaiseFeatureLevel { level: wrong }).is_err(), "{wrong}");
        }
        assert_eq!(next_level(&state), Some(2));
        assert_eq!(apply(&mut state, Command::RaiseFeatureLevel { level: 2 }), Ok(Reply::Done));
        assert_eq!(state.feature_level(), 2);
        describe(&mut state, 3, FEATURE_LEVEL + 1);
        for level in 3..=FEATURE_LEVEL {
            assert_eq!(next_level(&state), Some(level));
            apply(&mut state, Command::RaiseFeatureLevel { level }).unwrap();
        }
        assert_eq!(next_level(&state), None, "this build doesn't ask for what it doesn't know");
    }

    #[test]
    fn unknown_level_is_detected_before_apply() {
        let raise = |level| Proposal::internal(Command::RaiseFeatureLevel { level });
        let entry = |level| LogEntry::new(State::default().now(), raise(level));
        assert_eq!(entry(FEATURE_LEVEL).check_level(), Ok(()));
        assert_eq!(entry(FEATURE_LEVEL + 1).check_level(), Err(TooOld { found: FEATURE_LEVEL + 1 }));
    }
}
