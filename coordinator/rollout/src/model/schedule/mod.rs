//! Schedules: the times at which the cluster patches its machines by itself. Since feature level 9.
//!
//! ```text
//! a window opens ─→ occurrence ─the leader has asked the machines→ patch ─it ends, or is paused at the window's end→ scans → result
//!                       └───────── no machine has work ──────────────────────────────────────────────────────────────┘
//! ```
//!
//! The upgrade of each adopted group takes the same course beside the patch. The result waits for all of them.

mod command;
mod left_reason;
mod missing_kernel;
mod put_off;
mod remainder;
mod result;
mod staging;
mod upgrade;

use std::sync::Arc;

use bincode::{Decode, Encode, record};
use rollcall_ident::{GroupName, Millis, NodeId, Revision, RolloutId, ScheduleName, WallTime};

pub use command::{ScheduleChange, ScheduleCommand, ScheduleEvent, ScheduleRejection, ScheduleVerb};
pub use left_reason::LeftReason;
pub use missing_kernel::MissingKernel;
pub use put_off::PutOff;
pub use remainder::{
    LackedUpdate, MachineScan, Remainder, RemainderKind, Remainders, ScannedUpdate, SharedRemainder, UpdateObstacle,
};
pub use result::{LeftMachine, MachineMark, MachineOutcome, OccurrenceOutcome, OccurrenceResult};
pub(crate) use staging::SHORTEST_OUTAGE;
pub use staging::{Follow, Offer, OfferKey, StagingRecord, StagingTrouble, StagingWait, WaitCause};
pub use upgrade::{GroupOutcome, GroupPart, GroupVerdict, PlannedUpgrade};
pub(crate) use upgrade::{SharedVersion, UpgradeTerms};

use crate::model::access::Proof;
use crate::model::assignment::Selector;
use crate::model::concern::Subject;
use crate::model::log::Actor;
use crate::model::map::Map;
use crate::model::notify::SealingKeyId;
use crate::model::policy::Window;
use crate::model::state::{Node, State};
use crate::model::task::{PatchJob, StagedVersions};

/// BOUND: every entry looks at each schedule.
pub(crate) const MAX_SCHEDULES: usize = 64;

/// BOUND: the results of one schedule in the state. The history has the events of older ones.
pub(crate) const MAX_RESULTS: usize = 30;

/// The leaders' clocks may differ by this much. A larger step back means that somebody has set the clock.
pub(crate) const CLOCK_TOLERANCE: Millis = Millis::from_secs(60);

/// What a person has set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScheduleSpec {
    /// Each opening is one occurrence.
    pub window: Window,
    /// An empty one selects all machines.
    pub selector: Selector,
    /// It has no versions. Each occurrence chooses its own.
    pub patch: PatchJob,
    /// The most machines that have their turn together.
    pub parallel: u32,
    /// How long a machine may have a security update pending, or old lists, before that is a concern.
    pub overdue_after: Millis,
    /// The agents block the other updaters.
    pub is_exclusive: bool,
    /// It installs only what this schedule's machines have run. Since feature level 11.
    pub follows: Option<Follow>,
}

/// A schedule and its recent past.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Schedule {
    /// What it does.
    pub spec: Arc<ScheduleSpec>,
    /// It acts with the present rights of this caller.
    pub set_by: Actor,
    /// What that caller has proved.
    pub proof: Proof,
    /// When it was last set.
    pub modified_revision: Revision,
    pub(crate) created_at: WallTime,
    /// No opening up to this time counts: the window was set later, or the result is forgotten.
    pub(crate) counts_after: WallTime,
    /// When `apply` has last read the calendar.
    pub(crate) calendar_read_at: WallTime,
    /// The cluster was restored or recovered since it was set.
    pub(crate) is_restored: bool,
    /// The occurrence that has no result yet.
    pub running: Option<Occurrence>,
    /// The oldest first.
    pub results: Vec<Arc<OccurrenceResult>>,
    /// How many occurrences in a row have left each machine, although it was open to them.
    pub(crate) left_counts: Map<NodeId, u32>,
    /// The same for the upgrade of each group.
    pub(crate) group_left_counts: Map<GroupName, u32>,
    /// What the last occurrences that have run have done to each machine that it selects, the newest first.
    pub(crate) marks: Map<NodeId, Vec<MachineMark>>,
    /// What the last occurrence that has run has left on each machine. Since feature level 10, as are the fields below.
    pub(crate) remainders: Map<NodeId, Vec<Remainder>>,
    /// An occurrence with its present selector has had machines.
    pub(crate) has_had_machines: bool,
    /// It began with the guards of feature level 10, or a result has announced them.
    pub(crate) knows_guards: bool,
    /// It gets a request after each occurrence that needs nobody.
    pub ping: Option<Ping>,
    /// The machines and the groups that two occurrences in a row have not updated. Since feature level 11, as is the field below.
    pub(crate) left_twice: Map<Subject, ()>,
    /// Those that the last occurrence has left for a person, and that still need one.
    pub(crate) in_need: Map<Subject, ()>,
    /// Its last occurrence has run before feature level 11.
    pub(crate) has_earlier_last_run: bool,
    /// Present while another schedule follows it.
    pub as_staging: Option<StagingRecord>,
    /// What its last night has decided about each update, if it follows another.
    pub offers: Map<OfferKey, Offer>,
    /// When that was.
    pub(crate) offers_noted_at: Option<WallTime>,
}

/// A URL that is encrypted like that of a receiver.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SealedUrl {
    /// The key that decrypts it.
    pub key: SealingKeyId,
    /// The ciphertext.
    pub sealed: Vec<u8>,
}

/// The ping of a schedule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ping {
    /// Where it goes.
    pub url: SealedUrl,
    /// The end of the occurrence whose request is still to be made.
    pub due_since: Option<WallTime>,
    /// Why the leader has given up on the last request.
    pub problem: Option<String>,
}

record! { Ping {
    required: [url],
    optional: [1 due_since, 2 problem],
}}

/// One opening of a schedule's window, or one `schedule start`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Occurrence {
    /// When it was due.
    pub opens_at: WallTime,
    /// No turn passes commit point B from this time on.
    pub until: WallTime,
    /// The entry with which it began, or with which its schedule was last set. A plan holds only for this revision.
    pub revision: Revision,
    /// Who has started it, unless the calendar has.
    pub requested_by: Option<Actor>,
    /// Its patch, once that has started.
    pub patch: Option<RolloutId>,
    /// What keeps the patch from starting. It is the outcome if it lasts.
    pub obstacle: Option<OccurrenceOutcome>,
    /// Why the leader's last try has started no patch.
    pub problem: String,
    /// It needs no patch, because these machines have answered and none had work. In a result, the set is empty.
    pub(crate) idle_machines: Option<Map<NodeId, ()>>,
    /// The adopted groups that it upgrades. A result has its own list.
    pub groups: Map<GroupName, GroupPart>,
    /// It begins nothing more: the clock that has begun it was wrong, or its schedule has halted.
    pub(crate) is_cut_short: bool,
    /// Its work is over, and it waits for the machines' scans until then. Since feature level 10, as is the field below.
    pub scans_until: Option<WallTime>,
    /// Those that have arrived. A result has none.
    pub(crate) scans: Map<NodeId, Arc<MachineScan>>,
    /// Present once a follower has decided about its offers. A result lacks it. Since feature level 11.
    pub staged: Option<Arc<StagedVersions>>,
}

record! { ScheduleSpec {
    required: [window, selector, patch, parallel, overdue_after],
    optional: [1 is_exclusive, 2 follows],
}}

record! { Schedule {
    required: [spec, set_by, proof, modified_revision, created_at, counts_after, calendar_read_at],
    optional: [1 is_restored, 2 running, 3 results, 4 left_counts, 5 group_left_counts, 6 marks, 7 remainders, 8 has_had_machines, 9 ping,
        10 knows_guards, 11 left_twice, 12 in_need, 13 has_earlier_last_run, 14 as_staging, 15 offers, 16 offers_noted_at],
}}

record! { Occurrence {
    required: [opens_at, until, revision],
    optional: [1 requested_by, 2 patch, 3 obstacle, 4 problem, 5 idle_machines, 6 groups, 7 is_cut_short, 8 scans_until, 9 scans,
        10 staged],
}}

impl ScheduleSpec {
    /// Whether its selector has the node. A follower still leaves it out if it belongs to staging.
    pub(crate) fn matches(&self, node: &Node) -> bool {
        self.selector.is_empty() || self.selector.matches(node)
    }

    /// How long a package may be behind before a night waives the age of its update.
    #[must_use]
    pub fn waives_age_after(&self) -> Millis {
        Millis(self.overdue_after.0 / 2)
    }
}

impl Occurrence {
    pub(crate) fn new((opens_at, until): (WallTime, WallTime), revision: Revision) -> Self {
        Self {
            opens_at,
            until,
            revision,
            requested_by: None,
            patch: None,
            obstacle: None,
            problem: String::new(),
            idle_machines: None,
            groups: Map::default(),
            is_cut_short: false,
            scans_until: None,
            scans: Map::default(),
            staged: None,
        }
    }

    /// Whether its patch has started, or it needs none.
    #[must_use]
    pub fn has_asked_machines(&self) -> bool {
        self.patch.is_some() || self.idle_machines.is_some()
    }

    pub(crate) fn upgrade_ids(&self) -> impl Iterator<Item = RolloutId> {
        self.groups.values().filter_map(|part| part.rollout)
    }

    pub(crate) fn has_started_work(&self) -> bool {
        self.patch.is_some() || self.upgrade_ids().next().is_some()
    }

    pub(crate) fn is_over_at(&self, now: WallTime) -> bool {
        self.is_cut_short || self.until <= now
    }
}

impl Schedule {
    /// The result of the last occurrence whose machines were asked.
    #[must_use]
    pub fn last_run(&self) -> Option<&OccurrenceResult> {
        self.results.iter().rfind(|result| result.outcome.has_run()).map(|result| &**result)
    }

    pub(crate) fn has_result_with_machines(&self) -> bool {
        self.results.iter().any(|result| result.machine_count > 0)
    }

    /// What that occurrence has left on the machine, worst first.
    #[must_use]
    pub fn remainders_of(&self, node: NodeId) -> &[Remainder] {
        self.remainders.get(&node).map_or(&[], Vec::as_slice)
    }

    /// What needs a person on the machines that `result` could not see, if that is the last one that has run.
    pub(crate) fn unconfirmed_needs(&self, result: &OccurrenceResult) -> impl Iterator<Item = (NodeId, &Remainder)> {
        let is_last = self.last_run().is_some_and(|last| last.ended_at == result.ended_at);
        let machines = self.remainders.iter().filter(move |_| is_last);
        let all = machines.flat_map(|(node, own)| own.iter().map(|remainder| (*node, remainder)));
        all.filter(|(_, remainder)| remainder.is_unconfirmed && remainder.needs_person)
    }

    /// Those that the calendar has started, with the running one.
    pub(crate) fn regular_occurrences(&self) -> impl Iterator<Item = &Occurrence> {
        let all = self.results.iter().map(|result| &result.occurrence).chain(&self.running);
        all.filter(|occurrence| occurrence.requested_by.is_none())
    }
}

impl State {
    /// The schedules by name.
    #[must_use]
    pub fn schedules(&self) -> &Map<ScheduleName, Schedule> {
        &self.schedules
    }

    /// Whether the result of an occurrence will tell of this task's end.
    pub(crate) fn is_patch_of_running_occurrence(&self, id: RolloutId) -> bool {
        let mut running = self.schedules.values().filter_map(|schedule| schedule.running.as_ref());
        running.any(|occurrence| occurrence.patch == Some(id))
    }
}
