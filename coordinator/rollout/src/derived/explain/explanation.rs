//! One link of the chain that `explain` returns.

use crate::derived::advice::AdviceList;
use crate::model::log::Stamp;

/// One link of the chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Explanation {
    /// What it is about: `group redis.default`, `rollout r42`, `node redis-1`.
    pub subject: String,
    /// The names that `rollcall explain` prints beside those of waits, pauses and concerns.
    ///
    /// - `in_rollout`: The group has an active rollout.
    /// - `drift`: These members differ from their release.
    /// - `settled`: The group is on its target, except for the named nodes.
    /// - `not_settled`: The last rollout ended early. Nodes may differ, and nothing moves automatically.
    /// - `no_target`: No rollout has given the group a target, or its first one has gone back.
    /// - `going_back`: The rollout is rolling back.
    /// - `present`: The agent is connected.
    /// - `away`: The agent is not connected.
    /// - `departed`: The agent has been away for `lost_after`.
    /// - `locked`: The node holds a lock.
    /// - `lock_waiting`: The node waits for a lock.
    /// - `recovering`: The node's step or lock has ended, but the node still uses the budget: a service has not yet been
    ///   verified and undrained, or a reboot is pending.
    /// - `repair_cycle`: Repairs of different groups block each other.
    /// - `held`: An operator keeps the node from being updated.
    /// - `out`: An operator has declared the node to be under repair.
    /// - `undrain_unknown`: The node is in again, and its older agent can't show that `undrain` has run.
    /// - `dead_source`: The patch could not refresh a source, whose updates are unknown.
    /// - `left_for_later`: The last patch has not updated this machine.
    /// - `returning`: The node was brought in, and first does work that it has missed.
    /// - `recheck_missed`: The member has not passed the check for another node's turn, and is unavailable until it passes one.
    /// - `healthy`: The health check passes.
    /// - `warning`: The health check warns.
    /// - `critical`: The health check fails.
    /// - `unknown`: The health check has no result.
    /// - `unprovisioned`: The service has never run on the node.
    /// - `unchanged`: The node already runs the target.
    /// - `no_step`: The node joined after the rollout.
    pub reason: &'static str,
    /// The reason as a sentence.
    pub text: String,
    /// When this state began.
    pub since: Stamp,
    /// What to do. It is never empty.
    pub advice: AdviceList,
    /// How deep in the chain; 0 is the subject asked for.
    pub depth: u32,
}
