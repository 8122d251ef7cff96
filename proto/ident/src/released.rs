//! The policy of versions 0.1.0 and 0.2.0. This table never changes; `policy_keys.rs` has the current one.

/// Calls the macro `$derive` with one row for each field of a group's policy:
///
/// ```text
/// key: StoredType = default, file TypeInTheGroupFile, api name_in_protobuf_and_json: JsonType;
/// ```
///
/// Each caller uses only some columns, and must have their types in scope.
///
/// The rows above `---` are format 1, in this order. The row below has no stored type.
#[macro_export]
macro_rules! policy_fields {
    ($derive:ident) => {
        $derive! {
            /// Whether each step needs `rollout next`.
            mode: Mode = Mode::Auto,
                file Mode, api mode: String;
            /// Whether a second person must approve a rollout before it begins.
            approval_required: bool = false,
                file bool, api approval_required: bool;
            /// How many steps may be in flight at once.
            max_parallel: Amount = Amount::Count(1),
                file Share, api max_parallel: String;
            /// How many members may be unavailable, for any reason.
            max_unavailable: Amount = Amount::Count(1),
                file Share, api max_unavailable: String;
            /// Batch sizes in order; the last one repeats. Empty means a single batch.
            batches: Vec<Amount> = Vec::new(),
                file Vec<Share>, api batches: Vec<String>;
            /// The order in which members are updated.
            order: Order = Order::Name,
                file FromText<Order>, api order: String;
            /// Member names in order, for `order = "inventory"`.
            inventory: Vec<String> = Vec::new(),
                file Vec<String>, api inventory: Vec<String>;
            /// Whether primaries are updated last.
            primary_last: bool = true,
                file bool, api primary_last: bool;
            /// How many members are updated as a trial before the first batch.
            canary: u32 = 0,
                file u32, api canary: u32;
            /// Whether the next batch begins without `rollout promote`.
            auto_promote: bool = false,
                file bool, api auto_promote: bool;
            /// The wait after each batch, or after each step if there are no batches.
            delay: Millis = Millis(0),
                file Duration, api delay_ms: u64;
            /// Whether a health warning counts as healthy.
            on_warning: WarningPolicy = WarningPolicy::Fail,
                file OnWarning, api on_warning: String;
            /// Consecutive good samples that make a service healthy.
            success_threshold: u32 = 1,
                file NonZeroU32, api success_threshold: u32;
            /// Consecutive bad samples that make a service unhealthy.
            failure_threshold: u32 = 1,
                file NonZeroU32, api failure_threshold: u32;
            /// How long a new process must stay healthy.
            min_healthy_time: Millis = Millis::from_secs(10),
                file Duration, api min_healthy_time_ms: u64;
            /// How long after its start a new process may take to complete `min_healthy_time`.
            healthy_deadline: Millis = Millis::from_secs(300),
                file Duration, api healthy_deadline_ms: u64;
            /// How long a rollout may make no progress before it pauses.
            progress_deadline: Millis = Millis::from_secs(600),
                file Duration, api progress_deadline_ms: u64;
            /// How long `ready-to-update` may answer "not yet".
            ready_timeout: Millis = Millis::from_secs(3600),
                file PositiveDuration, api ready_timeout_ms: u64;
            /// What happens when `ready_timeout` expires.
            ready_timeout_action: TimeoutAction = TimeoutAction::Fail,
                file TimeoutAction, api ready_timeout_action: String;
            /// How long `drain` may take.
            drain_timeout: Millis = Millis::from_secs(3600),
                file PositiveDuration, api drain_timeout_ms: u64;
            /// What happens when `drain_timeout` expires.
            drain_timeout_action: TimeoutAction = TimeoutAction::Fail,
                file TimeoutAction, api drain_timeout_action: String;
            /// How long a node may be away during its step before the rollout pauses.
            reboot_timeout: Millis = Millis::from_secs(900),
                file PositiveDuration, api reboot_timeout_ms: u64;
            /// How often one step may reboot the machine.
            max_reboots: u32 = 3,
                file u32, api max_reboots: u32;
            /// How long a node may be silent before its health is unknown.
            stale_after: Millis = Millis::from_secs(10),
                file PositiveDuration, api stale_after_ms: u64;
            /// How long a node may be silent before it counts as departed.
            lost_after: Millis = Millis::from_secs(120),
                file Duration, api lost_after_ms: u64;
            /// What a rollout does when its next member has departed.
            offline_policy: OfflinePolicy = OfflinePolicy::Pause,
                file OfflinePolicy, api offline_policy: String;
            /// What a rollout does when a step fails.
            failure_action: FailureAction = FailureAction::Pause,
                file FailureAction, api failure_action: String;
            /// The share of members that may fail, for `failure_action = "continue"`.
            max_failure_ratio: Ratio = Ratio::NONE,
                file Ratio, api max_failure_permille: u32;
            /// What a rollout does when its target is demoted.
            on_demote: OnDemote = OnDemote::Stop,
                file OnDemote, api on_demote: String;
            /// Whether a promotion starts a rollout.
            auto_start: bool = true,
                file bool, api auto_start: bool;
            /// Whether members on another release are moved to the target automatically.
            catch_up: bool = true,
                file CatchUp, api catch_up: String;
            /// How often a step is tried before it counts as failed.
            max_attempts: u32 = 1,
                file NonZeroU32, api max_attempts: u32;
            /// How many ended rollouts are kept.
            revision_history_limit: u32 = 10,
                file NonZeroU32, api revision_history_limit: u32;
            ---
            /// What a rollout does after a service had to be killed. Since feature level 2.
            kill_action,
                file KillAction, api kill_action: String;
        }
    };
}
