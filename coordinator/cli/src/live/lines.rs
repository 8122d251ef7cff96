//! Shows a watch in a log or pipe, with one line per change.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rollcall_ident::escape_controls;

use crate::failure::Failure;
use crate::output::Output;
use crate::table::{paused_by_line, phase_text, rollout_header};
use crate::view::{RolloutView, StepView, WaitingOnView};

/// BOUND: the least time between two lines on the same wait.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// A line that was printed about a wait.
struct Said {
    reason: String,
    text: String,
    at: Instant,
}

/// Prints what has changed since the last answer.
pub struct Lines<'a> {
    output: &'a Output,
    /// How many phases have been printed for each node.
    printed: BTreeMap<String, usize>,
    /// The last printed waiting reason of each node. The empty key is the rollout's.
    waiting: BTreeMap<String, Said>,
    header: String,
    asked: Option<String>,
    is_connected: bool,
}

impl<'a> Lines<'a> {
    pub fn new(output: &'a Output) -> Self {
        Self {
            output,
            printed: BTreeMap::new(),
            waiting: BTreeMap::new(),
            header: String::new(),
            asked: None,
            is_connected: true,
        }
    }

    /// Prints the heading.
    pub fn begin(&self, rollout: &RolloutView) -> Result<(), Failure> {
        self.output.line(&format!("{}  {}", rollout.rollout_id, rollout.headline()))
    }

    /// Prints the changes in a new state.
    pub fn update(&mut self, rollout: &RolloutView) -> Result<(), Failure> {
        if !self.is_connected {
            self.is_connected = true;
            self.output.note("connected again");
        }
        for step in &rollout.steps {
            self.step(step, None)?;
            self.step_waits(rollout, step)?;
        }
        self.waits("", &rollout.rollout_id, rollout.now_at.as_deref(), rollout.waiting_on.as_ref())?;
        let mut header = rollout_header(rollout);
        header.extend(paused_by_line(rollout).map(|by| format!("paused {}", escape_controls(&by))));
        let header = header.join(", ");
        if header != self.header {
            self.output.line(&format!("{}  {}  {header}", clock(rollout.now_at.as_deref()), rollout.rollout_id))?;
            self.header = header;
        }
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

    /// Prints the new phases of a step. With `until`, it keeps those after that phase for a later call.
    pub fn step(&mut self, step: &StepView, until: Option<&str>) -> Result<(), Failure> {
        let is_first = self.header.is_empty() && !self.printed.contains_key(&step.node_id);
        let mut phases: Vec<_> =
            step.history.iter().map(|time| (time.phase.as_str(), time.entered_at.as_deref())).collect();
        if phases.last().is_none_or(|(phase, _)| *phase != step.phase) {
            phases.push((&step.phase, step.phase_since_at.as_deref()));
        }
        let printed = self.printed.entry(step.node_id.clone()).or_default();
        // In the first state, print only the current phase.
        let from = if is_first { phases.len() - 1 } else { (*printed).min(phases.len()) };
        let last = phases.iter().rposition(|(phase, _)| Some(*phase) == until);
        *printed = last.map_or(phases.len(), |last| last + 1).max(from);
        for (index, (phase, at)) in phases.iter().enumerate().take(*printed).skip(from) {
            let earlier = phases[..index].last().filter(|(earlier, _)| earlier != phase && !is_first);
            let has_same_word = earlier.is_some_and(|(earlier, _)| step.phase_word(earlier) == step.phase_word(phase));
            if has_same_word || (*phase == "queued" && is_first) {
                continue;
            }
            let is_now = index + 1 == phases.len();
            let why = match *phase {
                "failed" => step.failure_text(),
                "skipped" => step.skipped_text(),
                "queued" if is_now && step.is_rollback() => Some("it goes back".to_owned()),
                _ => None,
            };
            let why = why.map(|text| format!(": {}", escape_controls(&text))).unwrap_or_default();
            let phase = if is_now { phase_text(step) } else { step.phase_word(phase) };
            self.output.line(&format!("{}  {}  {phase}{why}", clock(*at), step.node_name))?;
        }
        Ok(())
    }

    /// Prints what a step waits for, unless that is only its turn or the same as for the rollout.
    fn step_waits(&mut self, rollout: &RolloutView, step: &StepView) -> Result<(), Failure> {
        let whole = rollout.waiting_on.as_ref().map(WaitingOnView::text);
        let waiting = step.waiting_on.as_ref();
        let waiting = waiting.filter(|waiting| !waiting.is_turn() && Some(waiting.text()) != whole);
        self.waits(&step.node_id, &step.node_name, rollout.now_at.as_deref(), waiting)
    }

    fn waits(
        &mut self,
        key: &str,
        name: &str,
        now: Option<&str>,
        waiting: Option<&WaitingOnView>,
    ) -> Result<(), Failure> {
        // The lines of the phases and of the status already tell of a failure and of a pause.
        let is_told = |waiting: &WaitingOnView| matches!(waiting.reason.as_str(), "step_failed" | "paused");
        let waiting = waiting.filter(|waiting| waiting.is_informative() && !is_told(waiting));
        let Some(waiting) = waiting else {
            self.waiting.remove(key);
            return Ok(());
        };
        let (reason, text) = (format!("{} {}", waiting.reason, waiting.nodes.join(" ")), waiting.text());
        // The text may contain a counter, such as the progress of a recovery.
        let is_known =
            |said: &Said| said.reason == reason && (said.text == text || said.at.elapsed() < PROGRESS_INTERVAL);
        if self.waiting.get(key).is_some_and(is_known) {
            return Ok(());
        }
        self.output.line(&format!("{}  {name}  waits on {text}", clock(now)))?;
        self.waiting.insert(key.to_owned(), Said { reason, text, at: Instant::now() });
        Ok(())
    }
}

/// `14:04:12` of an RFC 3339 time.
fn clock(time: Option<&str>) -> &str {
    time.and_then(|time| time.get(11..19)).unwrap_or("--:--:--")
}
