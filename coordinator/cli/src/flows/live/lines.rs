//! Shows a watch in a log or pipe: a line when a step ends, and lines on waits that are news. `-o wide` has every phase.

use std::collections::BTreeMap;
use std::time::Instant;

use rollcall_ident::{StableSort as _, escape_controls};

use super::waits::Waits;
use crate::display::output::Output;
use crate::display::table::{paused_by_line, phase_text, rollout_header};
use crate::display::view::{RolloutView, StepView};
use crate::input::failure::Failure;

/// A phase that a step has entered.
struct Entered<'a> {
    node: &'a str,
    at: Option<&'a str>,
    text: String,
    is_success: bool,
    goes_back: bool,
}

/// Prints what has changed since the last answer.
pub struct Lines<'a> {
    output: &'a Output,
    /// How many phases of each node have been seen.
    seen: BTreeMap<String, usize>,
    waits: Waits,
    /// The last printed status. It is empty until the first state.
    status: String,
    /// The time of the last line, in RFC 3339.
    latest: String,
    asked: Option<String>,
    is_connected: bool,
}

impl<'a> Lines<'a> {
    pub fn new(output: &'a Output) -> Self {
        Self {
            output,
            seen: BTreeMap::new(),
            waits: Waits::default(),
            status: String::new(),
            latest: String::new(),
            asked: None,
            is_connected: true,
        }
    }

    /// Prints the heading.
    pub fn begin(&self, rollout: &RolloutView) -> Result<(), Failure> {
        self.output.line(&format!("{}  {} (times in UTC)", rollout.rollout_id, rollout.headline()))
    }

    /// Prints the changes in a new state.
    pub fn update(&mut self, rollout: &RolloutView) -> Result<(), Failure> {
        if !self.is_connected {
            self.is_connected = true;
            self.output.note("connected again");
        }
        self.print_phases(rollout)?;
        self.print_status(rollout)?;
        self.waits.update(rollout, Instant::now());
        self.print_due_waits()?;
        let ask = rollout.next_command();
        if let Some(ask) = ask.as_ref().filter(|ask| self.asked.as_ref() != Some(*ask)) {
            self.output.note(ask);
        }
        self.asked = ask;
        Ok(())
    }

    /// Reports a lost connection once.
    pub fn reconnecting(&mut self) {
        if std::mem::replace(&mut self.is_connected, false) {
            self.output.note("the connection broke; trying the other peers");
        }
    }

    /// Prints the waits that have become news. Without a connection, they may be over.
    pub fn print_due_waits(&mut self) -> Result<(), Failure> {
        let due = if self.is_connected { self.waits.take_due(Instant::now()) } else { Vec::new() };
        due.iter().try_for_each(|wait| self.print(wait.heard_at.as_deref(), &wait.subject, &wait.text))
    }

    /// Prints the step's new phases up to the start of its command.
    pub fn print_phases_before_output(&mut self, step: &StepView) -> Result<(), Failure> {
        let phases = self.take_phases(step, Some("installing"));
        phases.iter().try_for_each(|entered| self.print(entered.at, entered.node, &entered.text))
    }

    fn print_phases(&mut self, rollout: &RolloutView) -> Result<(), Failure> {
        let mut phases: Vec<_> = rollout.steps.iter().flat_map(|step| self.take_phases(step, None)).collect();
        phases.stable_sort_by_key(|entered| entered.at);
        // A rollback counts only the steps that go back.
        phases.iter_mut().for_each(|entered| entered.is_success &= entered.goes_back || !rollout.is_going_back());
        let new_successes = phases.iter().filter(|entered| entered.is_success).count();
        let mut done = rollout.done_count().saturating_sub(new_successes);
        for Entered { node, at, mut text, is_success, .. } in phases {
            if is_success {
                done += 1;
                text += &format!(" ({done}/{})", rollout.step_count());
            }
            self.print(at, node, &text)?;
        }
        Ok(())
    }

    /// The new phases that get a line. With `until`, it keeps those after that phase for a later call.
    fn take_phases<'s>(&mut self, step: &'s StepView, until: Option<&str>) -> Vec<Entered<'s>> {
        let is_first = self.status.is_empty() && !self.seen.contains_key(&step.node_id);
        let mut phases: Vec<_> =
            step.history.iter().map(|time| (time.phase.as_str(), time.entered_at.as_deref())).collect();
        if phases.last().is_none_or(|(phase, _)| *phase != step.phase) {
            phases.push((&step.phase, step.phase_since_at.as_deref()));
        }
        let seen = self.seen.entry(step.node_id.clone()).or_default();
        // In the first state, print only the current phase.
        let from = if is_first { phases.len() - 1 } else { (*seen).min(phases.len()) };
        let last = phases.iter().rposition(|(phase, _)| Some(*phase) == until);
        *seen = last.map_or(phases.len(), |last| last + 1).max(from);
        let is_wide = self.output.page().is_wide;
        let entered = |index: usize| {
            let (phase, at) = phases[index];
            let earlier = phases[..index].last().filter(|(earlier, _)| *earlier != phase && !is_first);
            let has_same_word = earlier.is_some_and(|(earlier, _)| step.phase_word(earlier) == step.phase_word(phase));
            let is_now = index + 1 == phases.len();
            let gets_line = match phase {
                "queued" => !is_first,
                "succeeded" | "failed" | "skipped" => true,
                _ => is_wide && !has_same_word,
            };
            let is_success = phase == "succeeded" && is_now;
            gets_line.then(|| Entered {
                node: &step.node_name,
                at,
                text: phase_line(step, phase, is_now),
                is_success,
                goes_back: step.is_rollback(),
            })
        };
        (from..*seen).filter_map(entered).collect()
    }

    /// The lines of the steps show the progress, so this is printed only for a new status.
    fn print_status(&mut self, rollout: &RolloutView) -> Result<(), Failure> {
        let mut parts = rollout_header(rollout);
        let paused = paused_by_line(rollout).map(|by| format!("paused {}", escape_controls(&by)));
        let status = format!("{} {paused:?}", parts[0]);
        if std::mem::replace(&mut self.status, status.clone()) == status {
            return Ok(());
        }
        let queued = rollout.steps.iter().filter(|step| step.phase == "queued").count();
        parts.extend((queued > 0 && !rollout.is_ended()).then(|| format!("{queued} queued")));
        parts.extend(paused);
        let at = rollout.ended_at.as_deref().or(rollout.now_at.as_deref());
        self.print(at, &rollout.rollout_id, &parts.join(", "))
    }

    /// Times come from the clocks of several peers, so one can be a little before that of the last line.
    fn print(&mut self, at: Option<&str>, subject: &str, text: &str) -> Result<(), Failure> {
        if let Some(later) = at.filter(|at| **at > *self.latest) {
            later.clone_into(&mut self.latest);
        }
        self.output.line(&format!("{}  {subject}  {text}", self.latest.get(11..19).unwrap_or("--:--:--")))
    }
}

fn phase_line(step: &StepView, phase: &str, is_now: bool) -> String {
    let why = match phase {
        "failed" => step.failure_text(),
        "skipped" => step.skipped_text(),
        "queued" if is_now && step.is_rollback() => Some("it goes back".to_owned()),
        _ => None,
    };
    let why = why.map(|text| format!(": {}", escape_controls(&text))).unwrap_or_default();
    format!("{}{why}", if is_now { phase_text(step) } else { step.phase_word(phase) })
}
