//! Waits for the machines whose package manager another program uses.

use std::collections::BTreeSet;
use std::time::Duration;

use rollcall_proto::v1;
use rollcall_upgrades::NodeTexts;

/// BOUND: the wait for another program that uses a machine's package manager. A step waits as long.
const LOCK_PATIENCE: Duration = Duration::from_secs(600);

/// An answer that may say that its machine's package manager is in use.
pub trait NodeAnswer {
    /// The node's name, and why it has no complete answer.
    fn problems(&self) -> (&str, Vec<&str>);

    /// Agents of every version say it in these words.
    fn lock_holder(&self) -> Option<(&str, String)> {
        let (name, problems) = self.problems();
        let start_in = |problem: &str| problem.find("apt is locked").or_else(|| problem.find("dnf is locked"));
        problems.into_iter().find_map(|problem| Some((name, problem[start_in(problem)?..].to_owned())))
    }
}

impl NodeAnswer for v1::InspectResponse {
    fn problems(&self) -> (&str, Vec<&str>) {
        (&self.node_name, self.inventory.iter().flat_map(|it| [&*it.problem, &*it.plan_problem]).collect())
    }
}

impl NodeAnswer for v1::MachinePlan {
    fn problems(&self) -> (&str, Vec<&str>) {
        (&self.node_name, vec![&self.problem])
    }
}

/// One wait, over several rounds of questions.
#[derive(Debug, Default)]
pub struct LockWait {
    noted: BTreeSet<String>,
}

impl LockWait {
    /// The pause before the next round. An agent waits up to a minute itself before it answers that it is locked out.
    pub const PAUSE: Duration = Duration::from_secs(1);

    /// Whether to ask again, `waited` after the first question. It notes each holder of a lock once.
    pub fn goes_on(&mut self, answers: &[impl NodeAnswer], waited: Duration, note: impl Fn(&str)) -> bool {
        let holders: NodeTexts = answers.iter().filter_map(NodeAnswer::lock_holder).collect();
        if holders.is_empty() || waited >= LOCK_PATIENCE {
            return false;
        }
        for line in holders.lines().filter(|line| self.noted.insert(line.clone())) {
            note(&format!("waiting for up to {} minutes: {line}", LOCK_PATIENCE.as_secs() / 60));
        }
        true
    }
}
