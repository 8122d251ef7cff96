//! The table of causes. A row has the stored tag, the code, its values and its text. Only the text may change.

use std::fmt;

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use rollcall_ident::{
    ChannelName, FreezeId, GroupName, Millis, NodeName, PackageName, PeerId, ReleaseIdent, RolloutId, TrialFailure,
    UserName, WindowId,
};

use super::Time;
use crate::model::access::{Grant, SecurityMode};
use crate::model::answer::NameList;
use crate::model::policy::{Amount, FailureAction, Window};
use crate::model::state::{Health, Phase, RolloutStatus};

macro_rules! causes {
    ($($tag:literal $name:ident $({ $($value:ident: $type:ty),+ })? => $text:literal $(, $argument:expr)?;)+) => {
        /// One link of a [`Reason`](super::Reason): a code with its values.
        #[derive(Debug, Clone, PartialEq, Eq, strum::IntoStaticStr)]
        #[strum(serialize_all = "snake_case")]
        #[allow(missing_docs, reason = "each row has its text")]
        pub enum Cause {
            $($name $({ $($value: $type),+ })?,)+
        }

        impl Cause {
            /// The values by name.
            #[must_use]
            pub fn values(&self) -> Vec<(&'static str, String)> {
                match self {
                    $(Self::$name $({ $($value),+ })? => vec![$($((stringify!($value), $value.to_string())),+)?],)+
                }
            }
        }

        impl fmt::Display for Cause {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    $(Self::$name $({ $($value),+ })? => write!(f, $text $(, $argument)?),)+
                }
            }
        }

        impl Encode for Cause {
            fn encode<E: Encoder>(&self, to: &mut E) -> Result<(), EncodeError> {
                match self {
                    $(Self::$name $({ $($value),+ })? => {
                        u32::encode(&$tag, to)?;
                        $($($value.encode(to)?;)+)?
                    })+
                }
                Ok(())
            }
        }

        impl<C> Decode<C> for Cause {
            fn decode<D: Decoder<Context = C>>(from: &mut D) -> Result<Self, DecodeError> {
                match u32::decode(from)? {
                    $($tag => Ok(Self::$name $({ $($value: Decode::decode(from)?),+ })?),)+
                    tag => Err(DecodeError::OtherString(format!("unknown cause {tag}"))),
                }
            }
        }
    };
}

causes! {
    // The words of an operator, an agent or a hook, or of a level without codes.
    0 Text { text: String } => "{text}";

    // Health
    1 Health { health: Health } => "its health is {health}";
    2 NoHeartbeat => "no heartbeat";
    3 NodeAway => "its agent is not connected";
    4 NotAMember => "the node has left the group";
    5 ProcessReplaced => "the service has restarted";

    // Steps
    6 TimedOut { key: String } => "{key}";
    7 HookSkipped { hook: String } => "an operator skipped {hook}";
    8 KillOrdered => "an operator ordered the agent to kill the process";
    9 NotReadyInTime => "the service was not ready in time, and keeps running";
    10 NotDrainedInTime => "the service did not drain in time, and keeps running";
    11 TooManyReboots { reboots: u32, max_reboots: u32 } =>
        "the machine rebooted {reboots} times in this step; the limit is {max_reboots}";
    12 SameBoot => "the machine has the same boot id as before the stop";
    13 SameProcess => "the service has the same process as before the stop";
    14 TokenRevoked => "an operator revoked its token";
    15 CancelledByRollback => "the rollback starts with this node";
    16 CancelledByNewRollout => "a newer rollout updates this node";

    // Rollouts
    17 AllUpdated { skipped: u64 } => "every member runs the target{}", except(*skipped);
    18 AllRestarted { skipped: u64 } => "every member has restarted{}", except(*skipped);
    19 AllRebooted { skipped: u64 } => "every member has rebooted{}", except(*skipped);
    20 AllRolledBack => "every updated member was rolled back";
    21 Denied => "denied";
    22 Stopped => "stopped";
    23 Aborted => "aborted";
    24 Superseded { target: ReleaseIdent } => "superseded by a rollout to {target}";
    25 Demoted { release: ReleaseIdent, channel: ChannelName } => "{release} was demoted out of {channel}";
    26 StepFailed { node: NodeName, failure: String } => "the step of {node} failed: {failure}";
    27 MemberUnhealthy { node: NodeName } => "{node} became unhealthy after its update";
    28 AbortedAfterFailure { rollout: RolloutId } => "a step of {rollout} failed, and an operator aborted the rollout";
    29 OrderedBy { actor: String } => "ordered by {actor}";
    30 OutsideWindow => "no window is open";
    31 Frozen { freeze: FreezeId } => "freeze {freeze}";

    // Commands that would change nothing
    32 ChannelExists { channel: ChannelName } => "channel {channel} exists";
    33 InChannel { release: ReleaseIdent, channel: ChannelName } => "{release} is in channel {channel}";
    34 InQuarantine { release: ReleaseIdent } => "{release} is in quarantine";
    35 AtLevel { current: u32 } => "the cluster is at feature level {current}; it rises one by one";
    36 PeerAt { peer: PeerId, address: String } => "peer {peer} is at {address}";
    37 GroupAt { group: GroupName, target: ReleaseIdent } => "{group} is at {target}";
    38 WindowExists { id: WindowId, group: GroupName, window: Window } => "window {id} of {group} is {window}";
    39 NodeHeld { node: NodeName } => "node {node} is held";
    40 NodeNotHeld { node: NodeName } => "node {node} is not held";
    41 SetHealthy { node: NodeName } => "node {node} counts as healthy";
    42 SetUnhealthy { node: NodeName } => "node {node} counts as unhealthy";
    43 NoOverride { node: NodeName } => "node {node} has no health override";
    44 RolloutIs { rollout: RolloutId, status: RolloutStatus } => "rollout {rollout} is {status}";
    45 Approved { rollout: RolloutId } => "rollout {rollout} is approved";
    46 NotPaused { rollout: RolloutId } => "rollout {rollout} is not paused; `rollcall explain` says what it waits on";
    47 RollingBack { rollout: RolloutId } =>
        "rollout {rollout} is rolling back; `rollcall rollout stop` leaves nodes as they are";
    48 RolledBack { rollout: RolloutId } => "rollout {rollout} is rolled back";
    49 NextAllowed { rollout: RolloutId } => "rollout {rollout} may take its next step";
    50 StepEnded { node: NodeName, phase: Phase } => "the step of {node} has ended: {phase}";
    51 BeingSkipped { node: NodeName } => "{node} is being skipped";
    52 PeerHasKey { peer: PeerId } => "peer {peer} has this key";
    53 KeyRevoked { key: String } => "key {key} is revoked";
    54 ClusterIs { mode: SecurityMode } => "the cluster is {mode}";
    55 ClearAllowed { node: NodeName } => "{node} may connect without TLS";
    56 UserIs { user: UserName, grant: Grant } => "{user} is {grant}";
    57 NotSuspended { user: UserName } => "{user} is not suspended";

    // What to do instead
    58 NoApprovalNeeded { rollout: RolloutId } => "it needs no approval; see `rollcall explain {rollout}`";
    59 ApproveFirst { rollout: RolloutId } => "run `rollcall rollout approve {rollout}` or `deny` first";
    60 ResumeFirst { rollout: RolloutId } => "run `rollcall rollout resume {rollout}` first";
    61 NoBatchWaits => "no batch waits; use `promote --full` to promote all later ones";
    62 NothingToResume { rollout: RolloutId } =>
        "nothing pauses it; see `rollcall explain {rollout}` for what it waits on";
    63 SeeExplain { rollout: RolloutId } => "see `rollcall explain {rollout}`";
    64 RetryOrSkip { rollout: RolloutId } =>
        "run `rollcall rollout retry {rollout}` or `skip`, or start a rollout to another release";
    65 RepairMember { node: NodeName } =>
        "repair {node}, start a rollout to another release, or run `rollcall node set-health {node} healthy`";
    66 BringNodeBack { rollout: RolloutId, node: NodeName } =>
        "bring {node} back, or run `rollcall rollout skip {rollout} --node {node}` or `rollcall node remove {node} --force`";
    67 NoFailedStep => "there is no failed step to try again; `rollcall explain` says what the rollout waits on";
    68 NoBlockedStep => "no step waits for a hook or for the end of a process";

    // Invalid input
    69 PackageMissing => "a new group needs one: origin/name";
    70 PackageFixed { package: PackageName } => "is {package} and can't change; declare another group";
    71 BelowOne => "must be at least 1";
    72 ZeroDuration => "must be longer than 0s";
    73 NotLonger { value: Millis, other_key: String, other: Millis } =>
        "is {value}, and must be longer than {other_key}, which is {other}";
    74 InvalidAmount { amount: Amount } => "\"{amount}\" is neither a count from 1 on nor a percentage from 1% to 100%";
    75 RatioUnused { action: FailureAction } => "needs failure_action = \"continue\", not \"{action}\"";
    76 InventoryEmpty => "order = \"inventory\" needs the names of the members here";
    77 NamedTwice { name: String } => "names {name:?} twice";
    78 UnknownMember { name: String } => "{name} is not a member";
    79 MembersMissing { nodes: NameList } => "it doesn't name {nodes}";
    80 UnknownTimeZone { zone: String } => "{zone:?} is not a known time zone; use a name such as Europe/Berlin";
    81 NotATimeOfDay => "must lie between 00:00 and 23:59";
    82 WindowOverlaps { length: Millis, gap: Millis } => "is {length}, but the window opens again after {gap}";
    83 WindowTwice { window: Window } => "{window} is listed twice";
    84 InThePast { at: Time, now: Time } => "{at} is in the past; by the leader's clock it is {now}";
    85 EndsBeforeStart { until: Time, from: Time } => "{until} isn't after its beginning, {from}";
    86 ChangedNoRelease { rollout: RolloutId } => "{rollout} changed no release";
    87 NotOfGroup { rollout: RolloutId } => "{rollout} is not in the group's history";
    88 NoEarlierTarget => "no other target was ever reached";
    89 ReplacementHasOneUse => "an invitation that replaces a node has one use";
    90 RoleMissing => "give one of viewer, operator, publisher, approver and admin";
    91 RoleNotForBearer => "a bearer key is a viewer, an operator or a publisher";
    92 RoleNotLimitable => "only operators, publishers and approvers can be limited to groups; leave out `--groups`";
    93 TtlOutOfRange { max: Millis } => "must be between 1ms and {max}";
    94 TooManyPatterns { max: u64 } => "at most {max} patterns; use '*' to match more";
    95 PatternMatchesNoGroup => "a group's name has two parts; write it like redis.default or 'redis.*'";

    // Disruptions
    96 HookOf { hook: String, group: GroupName } => "hook {hook} of {group}";
    97 NotHealthyYet { group: GroupName } => "{group} to become healthy";
    98 Soaks { group: GroupName } => "{group} to stay healthy through its soak";
    99 RebootPending => "the reboot that its reboot_command has ordered";
    100 StoppedWaiting => "blocked by another service";
    101 NotRebooted { nodes: NameList } => "not rebooted: {nodes}";

    // Facts
    102 TwoPrimaries => "another member is also a primary of this cluster: stop the one that must not take writes";
    103 Received { bytes: u64 } => "{} received", mebibytes(*bytes);
    104 ReceivedOf { bytes: u64, total: u64 } => "{} received", format_args!("{} of {}", mebibytes(*bytes), mebibytes(*total));
    105 BehindDownload { release: ReleaseIdent } => "waits behind the download of {release}";
    106 SoakIncomplete => "it is healthy, but has not completed its soak and the final check";

    // Access
    110 NothingToConfirm { node: NodeName } => "node {node} has no `hosts_peer` that awaits confirmation";

    // Sets, failure domains and nodes that are out
    111 NeedsFailureDomain => "needs a failure_domain, such as \"zone\"";
    112 NodeIsOut { node: NodeName } => "node {node} is out";
    113 NodeNotOut { node: NodeName } => "node {node} is not out";
    114 NodeIsLetGo { node: NodeName } => "node {node} is let go";
    115 NothingToLetGo { node: NodeName } => "node {node} runs no unhealthy service that waits for other members";

    // Downgrades
    116 MembersKept { nodes: NameList } => "not updated, because they must keep their release: {nodes}";

    // System packages
    117 NeighbourChecked { group: GroupName } => "{group} to pass a health check after the change of packages";
    118 NeighbourBroken { group: GroupName } => "{group} was healthy before this step changed packages";
    119 CheckMissing => "no health check has passed since then";

    // Tasks
    120 AllMachinesDone { skipped: u64 } => "every machine is done{}", except(*skipped);
    121 StillWaitsFor => "the step waited in vain";
    122 NotAccepted => "the agent has not accepted its turn in time";
    123 PlanKeepsGrowing { turns: u32 } => "the machine still needs more after {turns} turns";
    124 RetryOrSkipMachine { rollout: RolloutId } => "run `rollcall rollout retry {rollout}` or `skip`";

    // Alerts
    125 AlertFires { alert: String } => "{alert} began to fire after the first member went down";
    126 AlertIsPassed { rollout: RolloutId, alert: String } => "{rollout} may pass alert {alert}";
    127 AwaitOrPassAlert { rollout: RolloutId, alert: String } => "alert {alert} still fires; see `rollcall explain {rollout}`";

    // After a turn, and without one
    128 NeighbourCheckedAfterCommand { group: GroupName } => "{group} to pass a health check after the command";
    129 NeighbourBrokenByCommand { group: GroupName } => "{group} was healthy before the command";
    130 DownByOtherWork => "other work on its machine has left it down";
    131 OfGroup { group: GroupName } => "{group}";
    132 RepairMachine { node: NodeName, group: GroupName } =>
        "repair {group} on {node}, or run `rollcall node out {node}`";
    133 LeftWithoutResult => "the agent has left without a result, so the command may have run";
    134 CommandFailedOn { failed: u64, machines: u64 } => "the command has failed on {failed} of {machines} machines";

    // Drains
    135 NoLongerOwed => "its member no longer owes the work that it had missed";
    136 NodeBroughtIn { node: NodeName } => "{node} was brought in";

    // Units
    137 UnitsUnknown => "its agent has not said whether the units that ran before the patch still run";

    // Rollbacks
    138 TakingBack { rollout: RolloutId, group: GroupName } =>
        "{rollout} is taking {group} back; `rollcall rollout status {rollout} --watch` watches it";
    139 TakenBack { rollout: RolloutId, group: GroupName } =>
        "{rollout} has taken {group} back; to go on, pass --to-revision with a rollout from `rollcall rollout history {group}`";
    140 OtherUpdateIsLatest { latest: RolloutId, expected: RolloutId } =>
        "its latest update is now {latest}, and no longer {expected}; look again";
    143 ReplacedIsForgotten { rollout: RolloutId } =>
        "{rollout} has replaced an unfinished rollout that the history has lost; name a good release with `rollcall rollout start`";

    // Followed groups
    141 NotAGroupName { text: String } => "{text:?} is not the name of a group; write it like web.staging";
    142 FollowsItself { groups: String } => "the group would follow itself: {groups}";

    // Work that keeps the process
    144 AllReloaded { skipped: u64 } => "every member has reloaded{}", except(*skipped);
    145 Finalized => "the hook finalize has succeeded";
    146 NotFinalized => "its only step was skipped, so the hook finalize has not succeeded";
    147 AllSwapped { skipped: u64 } => "every member has the new hooks{}; nothing was restarted", except(*skipped);

    // Agents before 0.5
    148 UndrainUnconfirmed { group: GroupName } => "a person to confirm that {group} is undrained";

    // Planned stops
    149 NotSoakedAgain => "it was stopped or restarted, and has not soaked again within healthy_deadline";

    // Patches that keep going
    150 MachinesLeft { nodes: NameList } => "not updated: {nodes}";
    151 NoProgress { limit: Millis } => "its turn made no progress for {limit} while others waited";
    152 TurnNotReady => "its turn had not begun to install when the time was over";
    153 TryFailed => "it could not begin";
    154 LastChecksUnfinished => "its last checks could not finish, so the state of the patched machines is unknown";
    155 PlanHasSuspects { rollout: RolloutId } => "its plan has a suspect version of {rollout}";
    156 MachinesRecovered => "the machines are well after a retry or a resume";
    157 NewerVersionInstalled { rollout: RolloutId } => "{rollout} has installed a newer version";
    158 TooManySuspects { max: u64 } => "the cluster keeps the suspect versions of only {max} patches";
    159 KilledInPatch => "a service was killed during its stop";
    160 UpdatesNotListed => "it had no plan at the start, so the patch lacks its updates";
    // The upgrades of schedules
    161 PackageHeld { name: String } => "its plan changes {name}, which is held";
    162 PackageExcluded { name: String } => "its plan changes {name}, which the schedule excludes";
    163 PlanTooLong => "its plan has too many changes to rule out an excluded or suspect package";
    164 HoldsUnknown => "its agent is older than 0.6, and does not say whether its plan changes a held package";
    165 NotSelected => "the schedule does not select it, or its group has opted out";
    166 OneWayHop => "it would take a one-way hop";
    167 UpgradePaused => "the upgrade was paused";
    168 CatchUpDeferred => "its catch-up waits for a schedule's night";
    169 MovesOtherGroup { group: GroupName } => "its plan also upgrades {group}, which has opted out, follows another group or is not covered";
    170 UpgradedMemberUnwell { node: NodeName } => "{node} runs these versions, and is not healthy";
    171 FailedInOtherGroup { group: GroupName } => "the upgrade of {group} to the same version has failed or was aborted";
    172 SetterLacksRights => "whoever has set the schedule may no longer upgrade it";

    // The hops of a moved group
    173 HopWithoutRule { name: String, from: String, to: String } => "its pack does not let {name} {to} follow {from}";
    174 HopBeforeFinalization { name: String, from: String, to: String } => "{name} {to} can follow once {from} is finalized";
    175 HopWithoutWayBack { name: String, from: String, to: String } => "{name} {to} has no way back to {from}";
    176 HopBackwards { name: String, from: String, to: String } => "{name} {to} can't run after {from}";
    177 HopNotListed { name: String } => "the plan has too many changes to show the version of {name}";

    // Rollbacks of patches
    180 TakenBackBy { rollback: RolloutId } => "{rollback} has taken it back";
    181 RunsWellAfter { rollout: RolloutId } => "the machine that broke runs them well after {rollout}";
    182 RollbackNotEnough => "the machine is not well yet, so the rest of the patch goes back too";
    183 RollbackGivenUp => "it has not made the machine well";
    184 MachinesTakenBack { nodes: NameList } => "it was taken back on {nodes}";
    185 RepairedBy { rollout: RolloutId } => "{rollout} has repaired its broken machines with newer versions";
    186 StillBroken => "it is still broken with the newer versions";

    // Quarantines
    190 LeftWhileBroken { group: GroupName, nodes: NameList } => "it was failing on {nodes} when {group} left it";

    // The guards of a turn
    200 VersionsGone { versions: String } => "the machine no longer has {versions}, which the turn has installed";
    201 BrokenMemberFirst { node: NodeName } => "{node} gets the fix first, because an earlier upgrade has broken it";

    // Staging
    210 NotStaged { name: String, version: String } => "its plan has {name} {version}, which still waits for staging";
    211 UnitFailedLater { unit: String } => "{unit} has failed after the patch";

    // The trial of a kernel
    220 KernelFellBack { release: String, failure: TrialFailure } => "it {failure} with kernel {release}, and has fallen back";
}

fn except(skipped: u64) -> String {
    if skipped == 0 { String::new() } else { format!(", except {skipped} skipped") }
}

fn mebibytes(bytes: u64) -> String {
    format!("{}.{} MiB", bytes >> 20, (bytes % (1 << 20) * 10) >> 20)
}
