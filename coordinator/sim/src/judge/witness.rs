//! Checks the hooks that the nodes of one group really run.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{BootId, Fence, ReleaseIdent, RolloutId};
use rollcall_rollout::State;
use rollcall_steps::{Hook, Milestone, StepOpened};

use super::Violation;

/// The start of a hook.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HookStart {
    /// The node's name.
    pub node: String,
    /// The step's rollout.
    pub rollout: RolloutId,
    /// The fence of the step's grant.
    pub fence: Fence,
    /// The attempt number.
    pub attempt: u32,
    /// The hook.
    pub hook: Hook,
    /// The step's target.
    pub release: ReleaseIdent,
    /// The current boot.
    pub boot_id: BootId,
}

/// How often a hook started in one attempt, and how many repeats are allowed.
#[derive(Debug, Default)]
struct Starts {
    begun: u32,
    /// One repeat is allowed after each retry request, failure, or crash that the re-run policy covers.
    excused: u32,
}

type Attempt = (String, RolloutId, Fence, u32, Hook);

fn attempt_of(node: &str, opened: &StepOpened, hook: Hook) -> Attempt {
    (node.to_owned(), opened.rollout, opened.fence, opened.attempt, hook)
}

/// The hooks that may still start after the token has ended, because they only query or undo.
const HARMLESS: [Hook; 2] = [Hook::ReadyToUpdate, Hook::Undrain];

/// The observations of one group's nodes.
#[derive(Default)]
pub struct Witness {
    fences: BTreeMap<String, Fence>,
    granted: BTreeMap<String, BTreeSet<Fence>>,
    /// The fences of returned tokens.
    given_back: BTreeSet<Fence>,
    /// The milestones that each node reported under each fence, whether or not they arrived.
    milestones: BTreeMap<(String, Fence), BTreeSet<&'static str>>,
    /// The step that each node is executing.
    open: BTreeMap<String, (RolloutId, Fence)>,
    /// The epoch of each node's latest session.
    epochs: BTreeMap<String, u64>,
    starts: BTreeMap<Attempt, Starts>,
    /// The hook starts that a restarted agent found in its journal.
    marked: BTreeSet<Attempt>,
    installed: BTreeSet<(String, ReleaseIdent)>,
    /// The nodes that have swapped their hooks.
    swapped: BTreeSet<String>,
    /// The nodes on which `undrain` has failed. The log may take them for broken whatever their health.
    failed_undrains: BTreeSet<String>,
    /// The hook starts since the last call of `take_fresh`.
    fresh: Vec<(String, Hook)>,
    /// The revision ranges in which an operator had paused or stopped each rollout.
    pauses: BTreeMap<RolloutId, Vec<(u64, Option<u64>)>>,
}

impl Witness {
    /// Records the fences granted in an applied state.
    pub(super) fn granted(&mut self, state: &State) {
        for (id, open) in state.disruptions().iter() {
            self.granted.entry(state.nodes()[id].name.to_string()).or_default().insert(open.fence);
        }
        for rollout in state.rollouts().values() {
            for step in rollout.steps.values() {
                let Some(node) = state.nodes().get(&step.node) else { continue };
                if let Some(fence) = step.fence {
                    self.granted.entry(node.name.to_string()).or_default().insert(fence);
                }
            }
        }
    }

    /// Records that a node's own report ended this token.
    pub(super) fn given_back(&mut self, fence: Fence) {
        self.given_back.insert(fence);
    }

    /// Records that a node reports a milestone.
    pub fn milestone_reported(&mut self, node: &str, fence: Fence, milestone: &Milestone) {
        let what = match milestone {
            Milestone::Accepted => "accepted",
            Milestone::Prepared => "prepared",
            Milestone::Drained => "drained",
            Milestone::Stopped { .. } => "stopped",
            Milestone::Installed { .. } => "installed",
            Milestone::RebootBegun { .. } => "reboot_begun",
            Milestone::Started(_) => "started",
            Milestone::Finished(_) => "finished",
            Milestone::TurnedBack => "turned_back",
            Milestone::Failed { .. } => "failed",
        };
        self.milestones.entry((node.to_owned(), fence)).or_default().insert(what);
    }

    /// Whether a node has reported one of these milestones under `fence`.
    #[must_use]
    pub fn has_reported(&self, node: &str, fence: Fence, one_of: &[&str]) -> bool {
        let milestones = self.milestones.get(&(node.to_owned(), fence));
        milestones.is_some_and(|milestones| one_of.iter().any(|what| milestones.contains(what)))
    }

    /// Checks that a node's new session has a higher epoch.
    pub fn session(&mut self, node: &str, epoch: u64) -> Option<Violation> {
        let before = self.epochs.insert(node.to_owned(), epoch).unwrap_or_default();
        (epoch <= before).then(|| {
            Violation::new("I-22", format_args!("{node} is welcomed to session {epoch}, after session {before}"))
        })
    }

    /// Checks the start of a hook.
    pub fn begin(&mut self, begin: &HookStart) -> Option<Violation> {
        let HookStart { node, rollout, fence, attempt, hook, release, .. } = begin;
        self.fresh.push((node.clone(), *hook));
        let what = format!("{node} begins {} in {rollout} with fence {fence}, attempt {attempt}", hook.name());
        let highest = self.fences.entry(node.clone()).or_default();
        if *fence < *highest {
            return Some(Violation::new("R2", format_args!("{what}, after {highest}")));
        }
        *highest = *fence;
        if !self.granted.get(node).is_some_and(|granted| granted.contains(fence)) {
            return Some(Violation::new("R3", format_args!("{what}, which no log has granted")));
        }
        let stands = self.pauses.get(rollout).into_iter().flatten();
        if let Some((from, _)) = stands.clone().find(|(from, to)| fence.0 > *from && to.is_none_or(|to| fence.0 < to)) {
            return Some(Violation::new(
                "R8",
                format_args!("{what}, granted after a pause or stop was acknowledged at {from}"),
            ));
        }
        if !HARMLESS.contains(hook) {
            if self.given_back.contains(fence) {
                return Some(Violation::new("R3", format_args!("{what}, which was given back")));
            }
            let open = self.open.insert(node.clone(), (*rollout, *fence));
            if let Some((other, of)) = open.filter(|open| *open != (*rollout, *fence)) {
                return Some(Violation::new("R11", format_args!("{what}, in the middle of {other} with {of}")));
            }
        }
        if *hook == Hook::Install && self.installed.contains(&(node.clone(), release.clone())) {
            return Some(Violation::new("R6", format_args!("{what}, though {release} was installed on record")));
        }
        let starts = self.starts.entry((node.clone(), *rollout, *fence, *attempt, *hook)).or_default();
        starts.begun += 1;
        let repeats = !matches!(hook, Hook::ReadyToUpdate) && starts.begun > 1 + starts.excused;
        repeats.then(|| Violation::new("R6", format_args!("{what}, as start number {}", starts.begun)))
    }

    /// Records the start of a task's job, which triggers the faults that wait for `install`.
    pub(super) fn job_begins(&mut self, node: &str) {
        self.fresh.push((node.to_owned(), Hook::Install));
    }

    /// The hook starts since the last call.
    pub fn take_fresh(&mut self) -> Vec<(String, Hook)> {
        std::mem::take(&mut self.fresh)
    }

    /// Records a hook's end. It may repeat if it failed or asked for a retry.
    pub fn end(&mut self, begin: &HookStart, may_repeat: bool) {
        let key = (begin.node.clone(), begin.rollout, begin.fence, begin.attempt, begin.hook);
        if let Some(starts) = self.starts.get_mut(&key) {
            starts.excused += u32::from(may_repeat);
        }
    }

    pub(super) fn swapped(&mut self, node: &str) {
        self.swapped.insert(node.to_owned());
    }

    pub(super) fn has_swapped(&self, node: &str) -> bool {
        self.swapped.contains(node)
    }

    /// Records that `undrain` has not succeeded.
    pub(super) fn undrain_failed(&mut self, node: &str) {
        self.failed_undrains.insert(node.to_owned());
    }

    pub(super) fn has_failed_undrain(&self, node: &str) -> bool {
        self.failed_undrains.contains(node)
    }

    /// Records a crash, after which every started hook but `pre-stop` and `post-stop` may run again.
    pub fn died(&mut self, node: &str) {
        for ((of, _, _, _, hook), starts) in &mut self.starts {
            if of == node && !matches!(hook, Hook::PreStop | Hook::PostStop) && starts.begun > 0 {
                starts.excused = starts.excused.max(starts.begun);
            }
        }
    }

    /// Records that an installation is durable on the node.
    pub fn installed(&mut self, node: &str, release: &ReleaseIdent) {
        self.installed.insert((node.to_owned(), release.bare()));
    }

    /// Records a step that the journal shows as closed. The agent may have crashed before telling the witness.
    pub fn found_closed(&mut self, node: &str, opened: &StepOpened) {
        if self.open.get(node) == Some(&(opened.rollout, opened.fence)) {
            self.open.remove(node);
        }
    }

    /// Records hook starts found in a journal. The agent may have crashed between the record and the start, and
    /// `pre-stop` and `post-stop` are then skipped.
    pub fn found_marked(&mut self, node: &str, opened: &StepOpened, hooks: &BTreeSet<Hook>) {
        self.marked.extend(hooks.iter().map(|hook| attempt_of(node, opened, *hook)));
    }

    /// Checks a closed step. If it finished, the node must have stopped the old release and installed the target.
    pub fn closed(
        &mut self,
        node: &str,
        is_finished: bool,
        opened: &StepOpened,
        runs: Option<&ReleaseIdent>,
    ) -> Option<Violation> {
        self.found_closed(node, opened);
        let post_stop = attempt_of(node, opened, Hook::PostStop);
        let found_process = self.starts.contains_key(&attempt_of(node, opened, Hook::PreStop));
        let has_stopped = !found_process || self.starts.contains_key(&post_stop) || self.marked.contains(&post_stop);
        let is_installed = self.installed.contains(&(node.to_owned(), opened.to.bare()));
        // The new process may have crashed since, but no other release may run.
        let is_done = is_installed && has_stopped && runs.is_none_or(|release| *release == opened.to);
        (is_finished && !is_done).then(|| {
            Violation::new(
                "R5",
                format_args!("{node} has finished {} to {}, and runs {runs:?}", opened.rollout, opened.to),
            )
        })
    }

    /// Records that a pause or stop was acknowledged at revision `from`.
    pub fn pause_acknowledged(&mut self, rollout: RolloutId, from: u64) {
        self.pauses.entry(rollout).or_default().push((from, None));
    }

    /// Records a restore, which may have lost any pause.
    pub(super) fn restored(&mut self) {
        self.pauses.clear();
    }

    /// Records a request to resume. Its revision is unknown until the reply, so the pause is no longer checked.
    pub fn resume_requested(&mut self, rollout: RolloutId) {
        for pause in self.pauses.entry(rollout).or_default() {
            if pause.1.is_none() {
                pause.1 = Some(pause.0);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn begin(hook: Hook, rollout: u64, fence: u64) -> HookStart {
        HookStart {
            node: "n1".to_owned(),
            rollout: RolloutId(rollout),
            fence: Fence(fence),
            attempt: 1,
            hook,
            release: "acme/app/2.0.0/20260201000000".parse().unwrap(),
            boot_id: BootId([1; 16]),
        }
    }

    /// A witness that has seen these fences granted to `n1`.
    fn witness(granted: &[u64]) -> Witness {
        let mut witness = Witness::default();
        witness.granted.insert("n1".to_owned(), granted.iter().copied().map(Fence).collect());
        witness
    }

    fn rule(found: Option<Violation>) -> Option<String> {
        found.map(|violation| violation.rule)
    }

    #[test]
    fn nothing_is_done_under_a_token_that_was_given_back() {
        let mut witness = witness(&[5]);
        witness.given_back(Fence(5));
        assert_eq!(rule(witness.begin(&begin(Hook::ReadyToUpdate, 3, 5))), None, "it asks, and does nothing");
        assert_eq!(rule(witness.begin(&begin(Hook::Drain, 3, 5))).as_deref(), Some("R3"));
    }

    #[test]
    fn two_rollouts_never_interleave_on_a_node() {
        let mut witness = witness(&[5, 9]);
        assert_eq!(rule(witness.begin(&begin(Hook::PreStop, 3, 5))), None);
        assert_eq!(rule(witness.begin(&begin(Hook::PreStop, 8, 9))).as_deref(), Some("R11"));
    }

    #[test]
    fn each_session_is_welcomed_under_a_higher_epoch() {
        let mut witness = witness(&[]);
        assert_eq!(rule(witness.session("n1", 4)), None);
        assert_eq!(rule(witness.session("n1", 7)), None);
        assert_eq!(rule(witness.session("n1", 7)).as_deref(), Some("I-22"));
    }

    #[test]
    fn milestones_belong_to_one_node_and_fence() {
        let mut witness = witness(&[]);
        witness.milestone_reported("n1", Fence(5), &Milestone::Drained);
        assert!(witness.has_reported("n1", Fence(5), &["drained"]));
        assert!(!witness.has_reported("n1", Fence(6), &["drained"]));
        assert!(!witness.has_reported("n2", Fence(5), &["drained"]));
    }
}
