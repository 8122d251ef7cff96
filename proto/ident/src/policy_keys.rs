//! The tables of policy keys and of their enumerated values. The stored policy, the API conversion, the group file and
//! the JSON output derive from them.

/// Calls the macro `$derive` with one row for each key of a group's policy:
///
/// ```text
/// TAG key: StoredType = default, since Feature else earlier_value,
///     file TypeInTheGroupFile, api name_in_protobuf_and_json: JsonType;
/// ```
///
/// Each caller uses only some columns, and must have their types in scope. A new key takes the next tag. Its `since`
/// column names its [`Feature`](crate::Feature), and the value that groups from before that feature have.
#[doc(hidden)]
#[macro_export]
macro_rules! policy_keys {
    ($derive:ident) => {
        $derive! {
            /// With `manual`, each step waits for `rollcall rollout next`.
            1 mode: Mode = Mode::Auto,
                file Mode, api mode: String;
            /// A second person must approve each rollout.
            2 approval_required: bool = false,
                file bool, api approval_required: bool;
            /// How many steps may run at once: a number, or a percentage such as `"25%"`.
            3 max_parallel: Amount = Amount::Count(1),
                file Share, api max_parallel: String;
            /// The budget: how many members may be unavailable at once, for any reason. A number or a percentage.
            4 max_unavailable: Amount = Amount::Count(1),
                file Share, api max_unavailable: String;
            /// The sizes of the batches, such as `[1, 5, "20%"]`. The last size repeats. With an empty list, all members form
            /// one batch.
            5 batches: Vec<Amount> = Vec::new(),
                file Vec<Share>, api batches: Vec<String>;
            /// The order of the members: `name`, `inventory`, `label:KEY`, or `priority` by the hook `suitability`. Digits
            /// compare as numbers.
            6 order: Order = Order::Name,
                file FromText<Order>, api order: String;
            /// The names of exactly the group's members, for `order = "inventory"`.
            7 inventory: Vec<String> = Vec::new(),
                file Vec<String>, api inventory: Vec<String>;
            /// Primaries are updated after the replicas.
            8 primary_last: bool = true,
                file bool, api primary_last: bool;
            /// How many members go first as a trial, in a batch of their own.
            9 canary: u32 = 0,
                file u32, api canary: u32;
            /// The next batch starts without `rollcall rollout promote`.
            10 auto_promote: bool = false,
                file bool, api auto_promote: bool;
            /// The wait between batches. In a group without batches and without a canary, the wait between steps.
            11 delay: Millis = Millis(0),
                file Duration, api delay_ms: u64;
            /// With `pass`, a member whose health check warns counts as healthy.
            12 on_warning: WarningPolicy = WarningPolicy::Fail,
                file WarningPolicy, api on_warning: String;
            /// How many consecutive good checks make a member healthy.
            13 success_threshold: u32 = 1,
                file NonZeroU32, api success_threshold: u32;
            /// How many consecutive bad checks make a member unhealthy.
            14 failure_threshold: u32 = 1,
                file NonZeroU32, api failure_threshold: u32;
            /// How long the new process must stay healthy before its step succeeds.
            15 min_healthy_time: Millis = Millis::from_secs(10),
                file Duration, api min_healthy_time_ms: u64;
            /// How long after its start a new process may take to complete `min_healthy_time`. It must be less than
            /// `progress_deadline`.
            16 healthy_deadline: Millis = Millis::from_secs(300),
                file Duration, api healthy_deadline_ms: u64;
            /// How long a rollout may make no progress before it pauses. A degraded group is a concern after this long.
            17 progress_deadline: Millis = Millis::from_secs(600),
                file Duration, api progress_deadline_ms: u64;
            /// How long the hook `ready-to-update` may answer "not yet".
            18 ready_timeout: Millis = Millis::from_secs(3600),
                file PositiveDuration, api ready_timeout_ms: u64;
            /// What follows `ready_timeout`. `fail` fails the step and leaves the service running. `force` continues the step.
            19 ready_timeout_action: TimeoutAction = TimeoutAction::Fail,
                file TimeoutAction, api ready_timeout_action: String;
            /// How long the hook `drain` may take.
            20 drain_timeout: Millis = Millis::from_secs(3600),
                file PositiveDuration, api drain_timeout_ms: u64;
            /// What follows `drain_timeout`. `fail` runs `undrain` and fails the step. `force` continues the step.
            21 drain_timeout_action: TimeoutAction = TimeoutAction::Fail,
                file TimeoutAction, api drain_timeout_action: String;
            /// How long an agent may be away during its step before the rollout pauses. The node keeps its turn.
            22 reboot_timeout: Millis = Millis::from_secs(900),
                file PositiveDuration, api reboot_timeout_ms: u64;
            /// How often one step may reboot the machine. A step that reboots more often fails.
            23 max_reboots: u32 = 3,
                file u32, api max_reboots: u32;
            /// How long an agent may be away before its node's health is unknown. It must be less than `lost_after`.
            24 stale_after: Millis = Millis::from_secs(10),
                file PositiveDuration, api stale_after_ms: u64;
            /// How long an agent may be away before its node counts as departed.
            25 lost_after: Millis = Millis::from_secs(120),
                file Duration, api lost_after_ms: u64;
            /// What a rollout does when its next member has departed: `pause`, `wait` until `progress_deadline`, or `skip` it
            /// until it returns.
            26 offline_policy: OfflinePolicy = OfflinePolicy::Pause,
                file OfflinePolicy, api offline_policy: String;
            /// What the rollout does after a failed step: `pause`, `rollback` or `continue`.
            27 failure_action: FailureAction = FailureAction::Pause,
                file FailureAction, api failure_action: String;
            /// The share of members that may fail before the rollout pauses, such as `0.1`. It needs `failure_action =
            /// "continue"`.
            28 max_failure_ratio: Ratio = Ratio::NONE,
                file Ratio, api max_failure_permille: u32;
            /// What an active rollout does when its target is demoted from the group's channel: `stop` or `rollback`.
            29 on_demote: OnDemote = OnDemote::Stop,
                file OnDemote, api on_demote: String;
            /// Whether a promotion or a change of `[config]` starts a rollout.
            30 auto_start: bool = true,
                file bool, api auto_start: bool;
            /// With `auto`, a member that does not run the group's target gets a rollout by itself. With `manual`, it waits for
            /// yours.
            31 catch_up: bool = true,
                file Mode, api catch_up: String;
            /// How many attempts a step gets before it counts as failed.
            32 max_attempts: u32 = 1,
                file NonZeroU32, api max_attempts: u32;
            /// How many ended rollouts the cluster keeps for the group.
            33 revision_history_limit: u32 = 10,
                file NonZeroU32, api revision_history_limit: u32;
            /// What a rollout, a patch or a run does after the agent had to kill the service: `pause` or `continue`.
            34 kill_action: KillAction = KillAction::Pause, since KillAction else KillAction::Continue,
                file KillAction, api kill_action: String;
            /// How many members of each replica set may be unavailable at once. A percentage refers to the size of the set.
            35 max_unavailable_per_set: SetLimit = SetLimit(None), since Placement else SetLimit(None),
                file SetLimit, api max_unavailable_per_set: String;
            /// The node label whose value lists the member's replica sets.
            36 set_label: String = String::new(), since Placement else String::new(),
                file LabelKey, api set_label: String;
            /// The node label that names a member's failure domain. Only members with the same value may be down together.
            37 failure_domain: String = String::new(), since Placement else String::new(),
                file LabelKey, api failure_domain: String;
            /// Each failure domain begins a new batch.
            38 batch_per_domain: bool = false, since Placement else false,
                file bool, api batch_per_domain: bool;
            /// The alerts to silence during a member's turn. Only an admin may change this key.
            39 silence_alerts: Vec<String> = Vec::new(), since Alerts else Vec::<String>::new(),
                file Vec<String>, api silence_alerts: Vec<String>;
            /// No step begins while one of these alerts fires.
            40 hold_on_alerts: Vec<String> = Vec::new(), since Alerts else Vec::<String>::new(),
                file Vec<String>, api hold_on_alerts: Vec<String>;
            /// No step begins while one of these alerts fires. If the alert begins after the rollout has stopped its first
            /// member, the rollout also fails.
            41 fail_on_alerts: Vec<String> = Vec::new(), since Alerts else Vec::<String>::new(),
                file Vec<String>, api fail_on_alerts: Vec<String>;
            /// How long the rollout waits for alerts after its first member, and again after its last.
            42 alert_watch_time: Millis = Millis(0), since Alerts else Millis(0),
                file Duration, api alert_watch_time_ms: u64;
            /// The systemd units that the service needs. A turn drains the service before it restarts one of them.
            43 needed_units: Vec<String> = Vec::new(), since OneTurn else Vec::<String>::new(),
                file Vec<String>, api needed_units: Vec<String>;
            /// The group whose versions `upgrade` takes. A cycle is refused.
            44 upgrade_from: String = String::new(), since FollowedGroups else String::new(),
                file String, api upgrade_from: String;
            /// How long the versions of `upgrade_from` must have run there.
            45 upgrade_min_age: Millis = Millis(0), since FollowedGroups else Millis(0),
                file Duration, api upgrade_min_age_ms: u64;
            /// Finalizes the group this long after its last rollout. With 0, only `rollcall finalize` does.
            46 finalize_after: Millis = Millis(0), since Finalization else Millis(0),
                file Duration, api finalize_after_ms: u64;
            /// Whether a schedule upgrades the adopted group. It patches the machines in any case.
            47 scheduled_upgrades: bool = true, since Schedules else true,
                file bool, api scheduled_upgrades: bool;
            /// Whether a schedule that takes bad updates back also takes back its own failed upgrade of the group.
            48 scheduled_rollbacks: bool = false, since OneWayBack else false,
                file bool, api scheduled_rollbacks: bool;
        }
    };
}

/// Calls the macro `$derive` with each enumerated type of [`policy_keys!`]. A new value goes to the end of its type.
#[doc(hidden)]
#[macro_export]
macro_rules! policy_choices {
    ($derive:ident) => {
        $derive! {
            /// Whether WARNING counts as healthy.
            WarningPolicy {
                /// A warning counts as unhealthy.
                Fail = "fail",
                /// A warning counts as healthy.
                Pass = "pass",
            }
            /// Who starts the next step.
            Mode {
                /// The planner, as soon as all gates are open.
                Auto = "auto",
                /// A person, with `rollout next`.
                Manual = "manual",
            }
            /// What happens if a service is not ready or drained in time.
            TimeoutAction {
                /// The step fails, and the service keeps running.
                Fail = "fail",
                /// The step continues without waiting for the hook.
                Force = "force",
            }
            /// What a rollout does when its next member has departed.
            OfflinePolicy {
                /// It pauses.
                Pause = "pause",
                /// It waits for the node.
                Wait = "wait",
                /// It skips the node, which is caught up when it returns.
                Skip = "skip",
            }
            /// What a failed step does to its rollout.
            FailureAction {
                /// It pauses.
                Pause = "pause",
                /// It rolls back, or pauses if the release forbids that.
                Rollback = "rollback",
                /// It continues within `max_failure_ratio`.
                Continue = "continue",
            }
            /// What the demotion of its target does to a rollout.
            OnDemote {
                /// It ends; nodes stay as they are.
                Stop = "stop",
                /// It rolls back.
                Rollback = "rollback",
            }
            /// What a rollout does after a service exceeded its `stop_timeout` and was killed.
            KillAction {
                /// It pauses after that step, because the next node could lose data too.
                Pause = "pause",
                /// It continues.
                Continue = "continue",
            }
        }
    };
}
