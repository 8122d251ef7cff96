//! What a new rollout replaces and what it waits for.

use rollcall_proto::v1;
use serde::Serialize;

use super::{RolloutView, WaitingOnView};

/// The answer to `rollout start` and `rollout undo`.
#[derive(Debug, Serialize)]
pub struct StartedView {
    #[serde(flatten)]
    pub rollout: RolloutView,
    #[serde(flatten)]
    pub start: StartView,
}

/// The fields that every command which starts a rollout prints.
#[derive(Debug, Serialize)]
pub struct StartView {
    replaces: Option<ReplacedView>,
    waits_for: Vec<WaitingOnView>,
    /// The members that it downgrades or keeps.
    warnings: Vec<String>,
}

#[derive(Debug, Serialize)]
struct ReplacedView {
    rollout_id: String,
    target: String,
    steps_done: u32,
    steps_total: u32,
    not_rebooted: Vec<String>,
}

impl From<Option<v1::StartedRollout>> for StartView {
    fn from(started: Option<v1::StartedRollout>) -> Self {
        let v1::StartedRollout { replaces, waits_for, warnings, .. } = started.unwrap_or_default();
        Self {
            replaces: replaces.map(
                |v1::ReplacedRollout { rollout_id, target, steps_done, steps_total, not_rebooted }| ReplacedView {
                    rollout_id,
                    target,
                    steps_done,
                    steps_total,
                    not_rebooted,
                },
            ),
            waits_for: waits_for.into_iter().map(Some).filter_map(WaitingOnView::from_wire).collect(),
            warnings,
        }
    }
}

impl StartView {
    /// The ids of the new rollout and of the one that it replaces, which its notes name.
    pub fn named<'a>(&'a self, new: &'a str) -> Vec<&'a str> {
        self.replaces.iter().map(|replaced| replaced.rollout_id.as_str()).chain([new]).collect()
    }

    /// Returns one sentence per fact. `subject` names the new rollout.
    pub fn notes(&self, subject: &str) -> Vec<String> {
        let replaces = self.replaces.iter().map(|replaced| {
            let ReplacedView { rollout_id, target, steps_done, steps_total, not_rebooted } = replaced;
            let left = if not_rebooted.is_empty() {
                String::new()
            } else {
                format!("; not rebooted: {}", not_rebooted.join(", "))
            };
            format!("{subject} replaces {rollout_id}, {steps_done} of {steps_total} done (to {target}){left}")
        });
        let warnings = self.warnings.iter().map(|warning| format!("warning: {subject} {warning}"));
        let waits = self.waits_for.iter().map(|waiting| format!("{subject} waits for {}", waiting.text()));
        replaces.chain(warnings).chain(waits).collect()
    }
}
