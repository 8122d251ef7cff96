//! Problems: the concerns that are named after a check of `doctor`. `rules/concerns/problems.rs` decides which are open. The state
//! tells some by itself. Only the leader can see the others, such as a peer's full disk, so it logs their start and their end.

use std::fmt;

use bincode::{Decode, Encode};
use rollcall_ident::{ClusterTime, GroupName, Millis, NodeId, ScheduleName};

use crate::model::map::boxed_keys;
use crate::model::problem_subject::ProblemSubject;

/// BOUND: the logged problems in the state. A further one starts when another has ended.
pub const MAX_PROBLEMS: usize = 64;

/// A shorter finding is no concern, such as that of a peer that restarts.
pub(crate) const SHORTEST_PROBLEM: Millis = Millis::from_secs(20);

/// The check that reminds of unpatched machines. Since feature level 9.
pub(crate) const REMINDER_CHECK: &str = "unpatched_without_schedule";

/// The check for a group that serves with less redundancy than it should have. Since feature level 9.
pub(crate) const DEGRADED_CHECK: &str = "degraded";

/// The check for hooks from an older pack. It is a problem only if they lack a guard for data. Since feature level 10.
pub(crate) const OUTDATED_PACK_CHECK: &str = "pack_outdated";

/// The check for members that run a demoted release. It finds some since feature level 10.
pub(crate) const DEMOTED_CHECK: &str = "release_demoted";

/// The checks for overdue machines that a person holds or has taken out. They find some since feature level 10.
pub(crate) const WITHHELD_CHECKS: [&str; 2] = ["updates_held", "machines_out"];

/// The checks whose problems the state tells from feature level 11 on.
pub(crate) const HALTED_CHECK: &str = "schedule_halted";
pub(crate) const MISSED_CHECK: &str = "occurrence_missed";
pub(crate) const LEFT_CHECK: &str = "machines_left";
pub(crate) const NIGHT_CHECK: &str = "night_needs_person";
pub(crate) const LOST_CHECK: &str = "service_lost";

/// The check for a peer that does not answer.
pub(crate) const UNREACHABLE_CHECK: &str = "peer_unreachable";

/// Names a problem from its start to its end.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct ProblemKey {
    /// The check of `doctor`.
    pub check: String,
    /// The subject of its finding.
    pub subject: ProblemSubject,
}

boxed_keys!(ProblemKey);

/// A problem as it was at its start.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Problem {
    /// Its name.
    pub key: ProblemKey,
    /// The groups that it concerns.
    pub groups: Vec<GroupName>,
    /// The text of the finding.
    pub text: String,
    /// The advice of the finding.
    pub advice: String,
}

/// A finding that the state alone shows. Since feature level 11.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Condition {
    /// A node that shows it.
    pub example: Option<NodeId>,
    pub stage: ConditionStage,
}

/// Whether a condition is a problem yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) enum ConditionStage {
    /// It has lasted long enough at this time.
    DueAt(ClusterTime),
    /// It has lasted, and another concern has the same cause.
    Covered,
    Open,
}

impl Condition {
    pub fn due_at(&self) -> Option<ClusterTime> {
        if let ConditionStage::DueAt(at) = self.stage { Some(at) } else { None }
    }
}

/// What has changed since the leader last looked.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct ProblemChanges {
    /// The new problems.
    pub started: Vec<Problem>,
    /// Those that `doctor` no longer finds.
    pub ended: Vec<ProblemKey>,
}

impl ProblemKey {
    pub(crate) fn new(check: &str, subject: ProblemSubject) -> Self {
        Self { check: check.to_owned(), subject }
    }

    /// Its subject, and what is wrong with that.
    #[must_use]
    pub fn headline(&self) -> String {
        let words = match self.check.as_str() {
            "machines_left" => "machines are not updated",
            "occurrence_missed" => "a night was missed",
            NIGHT_CHECK => "its last night has left work for you",
            "machines_overdue" => "updates are overdue",
            "machines_out" => "updates are overdue on machines that are out",
            "updates_held" => "held updates are overdue",
            "schedule_needs_person" => "it can't do its work",
            DEMOTED_CHECK => "members run a demoted release",
            "service_lost" => "a service has not come back, or has failed since a patch",
            "receiver_missed" => "mail was lost",
            "recipient_refused" => "a recipient gets no mail",
            "not_recovered" => "it has not recovered",
            "state_unsound" => "it breaks an invariant",
            _ => return self.to_string(),
        };
        format!("{}: {words}", self.subject)
    }

    /// Its group, if the problem is that this is degraded.
    pub(crate) fn degraded_group(&self) -> Option<GroupName> {
        match &self.subject {
            ProblemSubject::Group(name) if self.check == DEGRADED_CHECK => Some(name.clone()),
            _ => None,
        }
    }

    /// The schedule that it is about.
    pub(crate) fn schedule(&self) -> Option<&ScheduleName> {
        if let ProblemSubject::Schedule(name) = &self.subject { Some(name) } else { None }
    }
}

/// FORMAT: this is the label `problem` of a metric, which alert rules match.
impl fmt::Display for ProblemKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.subject, self.check.replace('_', " "))
    }
}

/// The start or the end of a problem.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr)]
pub enum ProblemEvent {
    /// An error of `doctor` has lasted.
    #[strum(serialize = "problem_started")]
    Started(Problem),
    /// `doctor` no longer finds it.
    #[strum(serialize = "problem_ended")]
    Ended(ProblemKey),
}

impl fmt::Display for ProblemEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Started(problem) => write!(f, "a concern has begun: {}: {}", problem.key.headline(), problem.text),
            Self::Ended(key) => write!(f, "a concern has ended: {}", key.headline()),
        }
    }
}
