//! Compares the end of each rollout with what its release really does.
//!
//! It knows which releases make errors, and why each alert fires. It reads neither the log's alerts nor the heartbeat.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Fence, ReleaseIdent, RolloutId};
use rollcall_rollout::{AlertEvent, Event, Phase, RolloutKind, RolloutStatus, SilenceStage, State};

use super::Violation;
use crate::alerts::{AlertName, BadReleases};
use crate::groups::GROUPS;
use crate::machines::EPOCH_MS;
use crate::prometheus::{Prometheus, RESTART_MS};

/// How exactly the leader can know an alert's start. Alertmanager states its time in whole seconds.
const CLOCK_TOLERANCE_MS: u64 = 1_500;

#[derive(Default)]
pub(super) struct Verdicts {
    /// `None` in a run without bad releases, and after the faults.
    pub bad_releases: Option<BadReleases>,
    /// The rollout that has put a bad release on each node.
    spoiled_by: BTreeMap<String, RolloutId>,
    /// The turns for which the log wants a silence.
    silenced: BTreeSet<Fence>,
    /// The latest turn in which each node has restarted under a silence.
    restarts: BTreeMap<String, Fence>,
    /// The nodes whose silence a failure has ended during a restart. Its alert was then meant to count.
    unsilenced: BTreeSet<String>,
    first_grants_ms: BTreeMap<RolloutId, u64>,
}

impl Verdicts {
    /// Records that a member of the first group starts a process. `step` is its last one.
    pub fn starts(
        &mut self,
        node: &str,
        release: &ReleaseIdent,
        step: Option<(RolloutId, Fence)>,
        prometheus: &mut Prometheus,
        now_ms: u64,
    ) {
        let Some((bad_releases, (rollout, fence))) = self.bad_releases.zip(step) else { return };
        if bad_releases.makes_errors(GROUPS[0].index_of(release), node) {
            prometheus.failing_since_ms.entry(node.to_owned()).or_insert(now_ms);
            self.spoiled_by.entry(node.to_owned()).or_insert(rollout);
        } else {
            prometheus.failing_since_ms.remove(node);
            self.spoiled_by.remove(node);
        }
        if self.silenced.contains(&fence) && self.restarts.insert(node.to_owned(), fence) != Some(fence) {
            prometheus.restarted_at_ms.insert(node.to_owned(), now_ms);
        }
    }

    /// Finds an update that has succeeded although a member makes errors since its step.
    pub fn reached(&mut self, state: &State, prometheus: &Prometheus) -> Option<Violation> {
        self.bad_releases?;
        let now_ms = state.now().wall_time.0.saturating_sub(EPOCH_MS);
        let wanted = state.alerting().silences.iter().filter(|(_, silence)| silence.stage != SilenceStage::Ended);
        self.silenced = wanted.map(|((_, fence), _)| *fence).collect();
        let is_cut_short = |(node, fence): &(&String, &Fence)| {
            !self.silenced.contains(fence) && now_ms <= prometheus.restarted_at_ms[*node] + RESTART_MS
        };
        self.unsilenced.extend(self.restarts.iter().filter(is_cut_short).map(|(node, _)| node.clone()));
        for rollout in state.rollouts().values().filter(|rollout| !rollout.in_flight.is_empty()) {
            self.first_grants_ms.entry(rollout.id).or_insert(now_ms);
        }
        state.nodes().values().find_map(|node| {
            let rollout = state.rollouts().get(self.spoiled_by.get(node.name.as_str())?)?;
            let step = rollout.steps.get(&node.id)?;
            let is_updated = step.phase == Phase::Succeeded && step.from.is_some();
            (is_updated && rollout.kind == RolloutKind::Update && rollout.status == RolloutStatus::Succeeded).then(
                || {
                    Violation::new(
                        "R25",
                        format_args!("{} succeeds, and its release makes errors on {}", rollout.id, node.name),
                    )
                },
            )
        })
    }

    /// Finds a rollout that fails for an alert which its release has not caused, and which a person could tell apart.
    pub fn follow(&self, event: &Event) -> Option<Violation> {
        self.bad_releases?;
        let Event::Alerts(event) = event else { return None };
        let AlertEvent::AlertFailedRollout { rollout, alert, .. } = &**event else { return None };
        let label = |name: &str| alert.labels.strip_prefix(name)?.strip_prefix("=\"")?.strip_suffix('"');
        let excuse = if alert.name == AlertName::Restarting.to_string() {
            (!self.unsilenced.contains(label("node")?)).then_some("a planned restart")
        } else {
            let start_ms: u64 = label("since")?.parse().ok()?;
            (start_ms + CLOCK_TOLERANCE_MS < *self.first_grants_ms.get(rollout)?).then_some("an older problem")
        };
        Some(Violation::new("R26", format_args!("{rollout} is blamed for {}: {alert}", excuse?)))
    }
}
