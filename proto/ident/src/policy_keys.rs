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
            /// Whether each step needs `rollout next`.
            1 mode: Mode = Mode::Auto,
                file Mode, api mode: String;
            /// Whether a second person must approve a rollout before it begins.
            2 approval_required: bool = false,
                file bool, api approval_required: bool;
            /// How many steps may be in flight at once.
            3 max_parallel: Amount = Amount::Count(1),
                file Share, api max_parallel: String;
            /// How many members may be unavailable, for any reason.
            4 max_unavailable: Amount = Amount::Count(1),
                file Share, api max_unavailable: String;
            /// Batch sizes in order; the last one repeats. Empty means a single batch.
            5 batches: Vec<Amount> = Vec::new(),
                file Vec<Share>, api batches: Vec<String>;
            /// The order in which members are updated.
            6 order: Order = Order::Name,
                file FromText<Order>, api order: String;
            /// Member names in order, for `order = "inventory"`.
            7 inventory: Vec<String> = Vec::new(),
                file Vec<String>, api inventory: Vec<String>;
            /// Whether primaries are updated last.
            8 primary_last: bool = true,
                file bool, api primary_last: bool;
            /// How many members are updated as a trial before the first batch.
            9 canary: u32 = 0,
                file u32, api canary: u32;
            /// Whether the next batch begins without `rollout promote`.
            10 auto_promote: bool = false,
                file bool, api auto_promote: bool;
            /// The wait after each batch, or after each step if there are no batches.
            11 delay: Millis = Millis(0),
                file Duration, api delay_ms: u64;
            /// Whether a health warning counts as healthy.
            12 on_warning: WarningPolicy = WarningPolicy::Fail,
                file WarningPolicy, api on_warning: String;
            /// Consecutive good samples that make a service healthy.
            13 success_threshold: u32 = 1,
                file NonZeroU32, api success_threshold: u32;
            /// Consecutive bad samples that make a service unhealthy.
            14 failure_threshold: u32 = 1,
                file NonZeroU32, api failure_threshold: u32;
            /// How long a new process must stay healthy.
            15 min_healthy_time: Millis = Millis::from_secs(10),
                file Duration, api min_healthy_time_ms: u64;
            /// How long after its start a new process may take to complete `min_healthy_time`.
            16 healthy_deadline: Millis = Millis::from_secs(300),
                file Duration, api healthy_deadline_ms: u64;
            /// How long a rollout may make no progress before it pauses.
            17 progress_deadline: Millis = Millis::from_secs(600),
                file Duration, api progress_deadline_ms: u64;
            /// How long `ready-to-update` may answer "not yet".
            18 ready_timeout: Millis = Millis::from_secs(3600),
                file PositiveDuration, api ready_timeout_ms: u64;
            /// What happens when `ready_timeout` expires.
            19 ready_timeout_action: TimeoutAction = TimeoutAction::Fail,
                file TimeoutAction, api ready_timeout_action: String;
            /// How long `drain` may take.
            20 drain_timeout: Millis = Millis::from_secs(3600),
                file PositiveDuration, api drain_timeout_ms: u64;
            /// What happens when `drain_timeout` expires.
            21 drain_timeout_action: TimeoutAction = TimeoutAction::Fail,
                file TimeoutAction, api drain_timeout_action: String;
            /// How long a node may be away during its step before the rollout pauses.
            22 reboot_timeout: Millis = Millis::from_secs(900),
                file PositiveDuration, api reboot_timeout_ms: u64;
            /// How often one step may reboot the machine.
            23 max_reboots: u32 = 3,
                file u32, api max_reboots: u32;
            /// How long a node may be silent before its health is unknown.
            24 stale_after: Millis = Millis::from_secs(10),
                file PositiveDuration, api stale_after_ms: u64;
            /// How long a node may be silent before it counts as departed.
            25 lost_after: Millis = Millis::from_secs(120),
                file Duration, api lost_after_ms: u64;
            /// What a rollout does when its next member has departed.
            26 offline_policy: OfflinePolicy = OfflinePolicy::Pause,
                file OfflinePolicy, api offline_policy: String;
            /// What a rollout does when a step fails.
            27 failure_action: FailureAction = FailureAction::Pause,
                file FailureAction, api failure_action: String;
            /// The share of members that may fail, for `failure_action = "continue"`.
            28 max_failure_ratio: Ratio = Ratio::NONE,
                file Ratio, api max_failure_permille: u32;
            /// What a rollout does when its target is demoted.
            29 on_demote: OnDemote = OnDemote::Stop,
                file OnDemote, api on_demote: String;
            /// Whether a promotion starts a rollout.
            30 auto_start: bool = true,
                file bool, api auto_start: bool;
            /// Whether members on another release are moved to the target automatically.
            31 catch_up: bool = true,
                file Mode, api catch_up: String;
            /// How often a step is tried before it counts as failed.
            32 max_attempts: u32 = 1,
                file NonZeroU32, api max_attempts: u32;
            /// How many ended rollouts are kept.
            33 revision_history_limit: u32 = 10,
                file NonZeroU32, api revision_history_limit: u32;
            /// What a rollout does after a service had to be killed.
            34 kill_action: KillAction = KillAction::Pause, since KillAction else KillAction::Continue,
                file KillAction, api kill_action: String;
            /// How many members of each replica set may be unavailable.
            35 max_unavailable_per_set: SetLimit = SetLimit(None), since Placement else SetLimit(None),
                file SetLimit, api max_unavailable_per_set: String;
            /// A label whose value names replica sets of the node's member, or empty.
            36 set_label: String = String::new(), since Placement else String::new(),
                file LabelKey, api set_label: String;
            /// A label within one of whose values all unavailable members must be, or empty.
            37 failure_domain: String = String::new(), since Placement else String::new(),
                file LabelKey, api failure_domain: String;
            /// Whether each failure domain begins a new batch, so that `delay` and promotion apply between domains.
            38 batch_per_domain: bool = false, since Placement else false,
                file bool, api batch_per_domain: bool;
            /// Matchers for the alerts that a member's turn silences.
            39 silence_alerts: Vec<String> = Vec::new(), since Alerts else Vec::<String>::new(),
                file Vec<String>, api silence_alerts: Vec<String>;
            /// Matchers for the alerts during which no step begins.
            40 hold_on_alerts: Vec<String> = Vec::new(), since Alerts else Vec::<String>::new(),
                file Vec<String>, api hold_on_alerts: Vec<String>;
            /// Matchers for the alerts that also fail a rollout, if they begin after its first member has gone down.
            41 fail_on_alerts: Vec<String> = Vec::new(), since Alerts else Vec::<String>::new(),
                file Vec<String>, api fail_on_alerts: Vec<String>;
            /// How long the alerts are watched after the first member and after the last, once their silences have ended.
            42 alert_watch_time: Millis = Millis(0), since Alerts else Millis(0),
                file Duration, api alert_watch_time_ms: u64;
            /// The systemd units without a group that its service needs. A patch drains it before it restarts one of them.
            43 needed_units: Vec<String> = Vec::new(), since OneTurn else Vec::<String>::new(),
                file Vec<String>, api needed_units: Vec<String>;
            /// The group whose versions `rollcall upgrade` takes, or empty.
            44 upgrade_from: String = String::new(), since FollowedGroups else String::new(),
                file String, api upgrade_from: String;
            /// How long those versions must have run there.
            45 upgrade_min_age: Millis = Millis(0), since FollowedGroups else Millis(0),
                file Duration, api upgrade_min_age_ms: u64;
            /// How long after its last rollout the group is finalized without a command. 0 means never.
            46 finalize_after: Millis = Millis(0), since Finalization else Millis(0),
                file Duration, api finalize_after_ms: u64;
            /// Whether a schedule that covers all its members upgrades it.
            47 scheduled_upgrades: bool = true, since Schedules else true,
                file bool, api scheduled_upgrades: bool;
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
