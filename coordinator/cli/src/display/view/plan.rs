//! Rollout plans.

use rollcall_ident::{StableSort as _, natural_key};
use rollcall_proto::v1;
use serde::Serialize;

use super::SetsView;
use super::common::{WaitingOnView, empty_as_none, time};

/// The order, batches, estimated duration and blockers of a rollout.
#[derive(Debug, Serialize)]
pub struct PlanView {
    pub group: String,
    pub target: String,
    /// Whether anything would change.
    pub changes: bool,
    /// In order; the steps of one round may be under way together.
    pub rounds: Vec<PlannedRoundView>,
    /// Members that run the target already.
    pub unchanged_nodes: Vec<String>,
    pub blockers: Vec<WaitingOnView>,
    pub notes: Vec<PlanNoteView>,
    /// The rollout that is moving the group to this target already.
    pub active_rollout_id: Option<String>,
    /// Estimated from the group's earlier steps. `None` if none has been timed.
    pub takes_ms: Option<u64>,
    /// `None`: the group has neither windows nor freezes.
    pub window: Option<WindowFitView>,
}

/// A remark on some members.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct PlanNoteView {
    /// `downgrade`, `kept`, `drift`, `dependents`, `no_way_back`, `not_checked`, `sets_unknown` or `out`. From package
    /// plans: `packages`, `restarted_units`, `affected_groups`, `moved_groups` or `stale_units`.
    pub kind: String,
    /// The first few.
    pub nodes: Vec<String>,
    pub more_nodes: u32,
    pub text: String,
}

/// A wave: steps that may be under way together.
#[derive(Debug, Serialize)]
pub struct PlannedRoundView {
    /// The batch number, from 0. A canary is batch 0.
    pub batch: u32,
    /// A person must promote the batch before it begins.
    pub awaits_promotion: bool,
    pub steps: Vec<PlannedStepView>,
}

/// One node's turn.
#[derive(Debug, Serialize)]
pub struct PlannedStepView {
    pub node_name: String,
    pub from: Option<String>,
    pub to: String,
    /// The reason for its position.
    pub placed_by: String,
    /// Its value of the group's `failure_domain` label.
    pub domain: Option<String>,
    /// Its replica sets, if the group limits sets and they are known.
    pub sets: Option<SetsView>,
}

/// The window that a rollout would fall into.
#[derive(Debug, Serialize)]
pub struct WindowFitView {
    /// When the window opens. The current time if it is open.
    pub opens_at: Option<String>,
    /// `None` if it stays open.
    pub closes_at: Option<String>,
    /// Whether the rollout would finish in time. `None` if unknown.
    pub fits: Option<bool>,
}

impl From<v1::PlanRolloutResponse> for PlanView {
    fn from(plan: v1::PlanRolloutResponse) -> Self {
        let mut unchanged_nodes = plan.unchanged_nodes;
        unchanged_nodes.stable_sort_by_key(|name| natural_key(name));
        let rounds: Vec<_> = plan.rounds.into_iter().map(PlannedRoundView::from).collect();
        Self {
            group: plan.group,
            target: plan.target,
            changes: rounds.iter().any(|round| !round.steps.is_empty()),
            rounds,
            unchanged_nodes,
            blockers: plan.blockers.into_iter().filter_map(|blocker| WaitingOnView::from_wire(Some(blocker))).collect(),
            notes: plan.notes.into_iter().map(PlanNoteView::from).collect(),
            active_rollout_id: empty_as_none(plan.active_rollout_id),
            takes_ms: plan.takes_ms,
            window: plan.window.as_ref().map(WindowFitView::from),
        }
    }
}

impl PlanView {
    /// Whether it takes a member to a lower version.
    pub fn downgrades(&self) -> bool {
        self.notes.iter().any(|note| note.kind == "downgrade")
    }

    /// The clause for the members that must keep their release, or nothing.
    pub fn except_kept(&self) -> String {
        let kept = self.notes.iter().filter(|note| note.kind == "kept");
        kept.map(|note| format!("; {}: {}", note.nodes.join(", "), note.text)).collect()
    }

    /// Whether it skips a departed member that lacks the target.
    pub fn skips_departed(&self) -> bool {
        self.notes.iter().any(|note| note.kind == "offline")
    }

    /// The clauses that name the members which lack the target and are out or departed, or nothing.
    pub fn except_absent(&self) -> String {
        let departed = self.notes.iter().filter(|note| note.kind == "offline");
        let departed: String =
            departed.map(|note| format!(", except for {} (departed)", note.nodes.join(", "))).collect();
        self.except_out() + &departed
    }

    fn except_out(&self) -> String {
        let Some(note) = self.notes.iter().find(|note| note.kind == "out") else { return String::new() };
        let behind: Vec<_> = note.nodes.iter().filter(|node| !self.unchanged_nodes.contains(node)).cloned().collect();
        match (&behind[..], note.more_nodes) {
            ([], 0) => String::new(),
            ([node], 0) => format!(", except for {node}, which is out"),
            (nodes, 0) => format!(", except for {}, which are out", nodes.join(", ")),
            _ => ", except for members that are out".to_owned(),
        }
    }
}

impl From<v1::PlanNote> for PlanNoteView {
    fn from(note: v1::PlanNote) -> Self {
        Self { kind: note.kind, nodes: note.nodes, more_nodes: note.more_nodes, text: note.text }
    }
}

impl From<v1::PlannedRound> for PlannedRoundView {
    fn from(round: v1::PlannedRound) -> Self {
        let steps = round.steps.into_iter().map(|step| PlannedStepView {
            node_name: step.node_name,
            from: empty_as_none(step.from),
            to: step.to,
            placed_by: step.placed_by,
            domain: empty_as_none(step.domain),
            sets: step.sets.map(SetsView::from),
        });
        Self { batch: round.batch, awaits_promotion: round.awaits_promotion, steps: steps.collect() }
    }
}

impl From<&v1::WindowFit> for WindowFitView {
    fn from(window: &v1::WindowFit) -> Self {
        Self { opens_at: time(window.opens_at.as_ref()), closes_at: time(window.closes_at.as_ref()), fits: window.fits }
    }
}
