//! Decides when a log tells what a rollout or a step waits for.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rollcall_ident::{StableSort as _, escape_controls};

use super::USUAL_WAIT;
use crate::display::table::phase_text;
use crate::display::view::{RolloutView, StepView, WaitingOnView};

/// BOUND: the least time between two lines on a wait whose text has a counter.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// A line about a wait.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wait {
    /// The name of the node, or the id of the rollout.
    pub subject: String,
    pub text: String,
    /// When the watch heard of this text, in RFC 3339.
    pub heard_at: Option<String>,
    /// Most turns have it, so it is news only if it lasts.
    is_usual: bool,
}

impl Wait {
    /// Its text without counters.
    fn topic(&self) -> String {
        self.text.replace(|letter: char| letter.is_ascii_digit(), "")
    }
}

struct Tracked {
    wait: Wait,
    since: Instant,
    /// The last line on this topic.
    told: Option<(String, Instant)>,
}

/// The present waits, by subject.
#[derive(Default)]
pub struct Waits(BTreeMap<String, Tracked>);

impl Waits {
    /// Replaces the waits with those of a new state.
    pub fn update(&mut self, rollout: &RolloutView, now: Instant) {
        let mut before = std::mem::take(&mut self.0);
        for wait in waits_of(rollout) {
            let tracked = match before.remove(&wait.subject).filter(|known| known.wait.topic() == wait.topic()) {
                Some(known) if known.wait.text == wait.text => known,
                Some(known) => Tracked { wait, ..known },
                None => Tracked { wait, since: now, told: None },
            };
            self.0.insert(tracked.wait.subject.clone(), tracked);
        }
    }

    /// The waits to print now, in order of time. One that is not due yet comes from a later call.
    pub fn take_due(&mut self, now: Instant) -> Vec<Wait> {
        let is_due = |it: &&mut Tracked| match &it.told {
            Some((text, at)) => *text != it.wait.text && now >= *at + PROGRESS_INTERVAL,
            None => !it.wait.is_usual || now >= it.since + USUAL_WAIT,
        };
        let tell = |it: &mut Tracked| {
            it.told = Some((it.wait.text.clone(), now));
            it.wait.clone()
        };
        let mut due: Vec<Wait> = self.0.values_mut().filter(is_due).map(tell).collect();
        due.stable_sort_by(|one, other| one.heard_at.cmp(&other.heard_at));
        due
    }
}

fn waits_of(rollout: &RolloutView) -> Vec<Wait> {
    let wait = |subject: &str, (text, is_usual)| Wait {
        subject: subject.to_owned(),
        text,
        heard_at: rollout.now_at.clone(),
        is_usual,
    };
    let whole = rollout.waiting_on.as_ref().filter(|waiting| is_news(waiting));
    let is_same = |step: &StepView| step.waiting_on.as_ref().map(WaitingOnView::text) == whole.map(WaitingOnView::text);
    let of_step = |step: &StepView| match &step.waiting_on {
        _ if step.holds_token => Some(text_of_turn(step)),
        Some(own) if is_news(own) && !own.is_routine() && step.queued_behind.is_empty() && !is_same(step) => {
            Some((format!("is queued, and waits on {}", own.text()), false))
        }
        _ => None,
    };
    let mut waits: Vec<Wait> =
        rollout.steps.iter().filter_map(|step| Some(wait(&step.node_name, of_step(step)?))).collect();
    let is_told_by_step = |step: &StepView| (step.holds_token || !step.queued_behind.is_empty()) && is_same(step);
    if let Some(whole) = whole.filter(|_| !rollout.steps.iter().any(is_told_by_step)) {
        let has_turn = rollout.steps.iter().any(|step| step.holds_token);
        let is_usual = !whole.blocked && (whole.is_routine() || has_turn);
        waits.push(wait(&rollout.rollout_id, (format!("waits on {}", whole.text()), is_usual)));
    }
    waits
}

/// The lines of the phases and of the status already tell of a failure and of a pause.
fn is_news(waiting: &WaitingOnView) -> bool {
    waiting.is_informative() && !waiting.is_turn() && !matches!(waiting.reason.as_str(), "step_failed" | "paused")
}

/// What a running step does, and whether that is usual. A hook's message never is.
fn text_of_turn(step: &StepView) -> (String, bool) {
    let waiting = step.waiting_on.as_ref().filter(|waiting| is_news(waiting));
    let is_blocked = waiting.is_some_and(|waiting| waiting.blocked);
    // The line begins with the node's name already.
    let own = format!("{}: ", step.node_name);
    let text = waiting.map_or_else(
        || phase_text(step).to_owned(),
        |waiting| format!("waits on {}", waiting.text().trim_start_matches(&own)),
    );
    match step.hook_says.as_deref().map(escape_controls) {
        Some(says) if text.contains(&*says) => (text, false),
        Some(says) => (format!("{text}: {says}"), false),
        None => (text, !is_blocked),
    }
}

#[cfg(test)]
mod tests {
    use rollcall_proto::v1;

    use super::*;

    fn turn(reason: &str, detail: &str, hook_says: &str) -> RolloutView {
        let waiting_on = Some(v1::WaitingOn { reason: reason.into(), detail: detail.into(), ..Default::default() });
        let step = v1::Step {
            node_name: "m1".into(),
            phase: v1::Phase::Draining.into(),
            holds_token: true,
            waiting_on: waiting_on.clone(),
            hook_says: hook_says.into(),
            ..Default::default()
        };
        v1::Rollout { rollout_id: "r7".into(), steps: vec![step], waiting_on, ..Default::default() }.into()
    }

    /// Each state comes with its second. Returns the printed lines with theirs.
    fn told(states: &[(u64, RolloutView)]) -> Vec<String> {
        let (began, mut waits, mut lines) = (Instant::now(), Waits::default(), Vec::new());
        for second in 0..60 {
            let now = began + Duration::from_secs(second);
            states.iter().filter(|(at, _)| *at == second).for_each(|(_, state)| waits.update(state, now));
            lines.extend(waits.take_due(now).iter().map(|wait| format!("{second} {} {}", wait.subject, wait.text)));
        }
        lines
    }

    #[test]
    fn hook_that_waits_is_named_at_once_with_its_message() {
        let first = turn("other_service", "m1: hook drain of db.default", "");
        let second = turn("other_service", "m1: hook drain of redis.default: no replica", "no replica");
        assert_eq!(told(&[(0, first), (1, second)]), ["1 m1 waits on hook drain of redis.default: no replica"]);
    }

    #[test]
    fn last_value_of_a_counter_is_printed_without_a_further_state() {
        let states = [(0, "3 clients"), (1, "2 clients"), (2, "1 clients")];
        let states = states.map(|(at, says)| (at, turn("step_runs", "m1 draining", says)));
        assert_eq!(told(&states), ["0 m1 draining: 3 clients", "5 m1 draining: 1 clients"]);
    }

    #[test]
    fn absence_in_a_turn_is_told_only_if_it_lasts() {
        let away = || turn("node_away", "m1, which is not connected", "");
        let states = [(0, away()), (3, turn("step_runs", "m1 draining", "")), (10, away())];
        assert_eq!(told(&states), ["25 m1 waits on m1, which is not connected"]);
    }
}
