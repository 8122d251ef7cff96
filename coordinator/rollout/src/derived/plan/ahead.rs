//! Plans several grants at once, as if each were applied before the next.

use super::plan;
use super::simulation::propose;
use crate::model::log::Command;
use crate::model::state::State;

/// BOUND: commands proposed together. At a few milliseconds per commit, that allows thousands of steps per second.
/// `apply` rejects any that reports have made stale meanwhile.
const AHEAD: usize = 64;

/// The commands to propose, in order. Each is planned on a copy of the state that includes the earlier ones.
#[must_use]
pub fn plan_ahead(state: &State) -> Vec<Command> {
    let (mut ahead, mut chosen) = (state.clone(), Vec::new());
    loop {
        let wanted = plan(&ahead);
        // Planning stops after a rollout starts, because its id is a revision that is not known yet.
        let is_last =
            !wanted.iter().all(|command| matches!(command, Command::GrantToken { .. } | Command::GrantLock { .. }))
                || wanted.is_empty();
        for command in wanted {
            let is_refused = propose(&mut ahead, command.clone()).is_err();
            // A grant for one group can block a grant for another.
            if chosen.len() == AHEAD || (is_refused && !chosen.is_empty()) {
                return chosen;
            }
            chosen.push(as_of(state, command));
            if is_refused {
                // This is a planner bug. The command is proposed anyway, so that its rejection is visible.
                return chosen;
            }
        }
        if is_last {
            return chosen;
        }
    }
}

fn as_of(state: &State, command: Command) -> Command {
    match command {
        Command::GrantToken { rollout, node, .. } => Command::GrantToken { rollout, node, based_on: state.revision() },
        other => other,
    }
}
