//! Asks the Alertmanagers for the alerts of the watched groups, and logs what has changed. The API has no way to subscribe.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use rollcall_ident::GroupName;
use rollcall_rollout::{AlertCommand, AlertReport, AlertSurvey, Group, State, Watch};
use tokio::time::{Instant, timeout};

use super::answer::{Answer, Authorship, Question};
use super::report::{is_news, within_bounds};
use super::selection::{Selector, selectors_of, still_hold};
use super::survey::{Round, Surveyor};
use super::wanted::WantedSilences;
use super::{Alertmanagers, Heartbeat, author_of, log};
use crate::consensus::raft::{Consensus, View};
use crate::host::environment::run_blocking;

/// The pause between two rounds.
const INTERVAL: Duration = Duration::from_secs(2);

/// BOUND: the groups in one log entry. A group's report has up to 150 KiB.
const GROUPS_PER_ENTRY: usize = 4;

/// Each watched group's selectors, or why it has none.
type Selections = BTreeMap<GroupName, Result<Arc<Vec<Selector>>, String>>;

/// What the leader keeps from one round to the next.
#[derive(Default)]
struct Memory {
    authorship: Authorship,
    silences: WantedSilences,
    surveyors: BTreeMap<GroupName, Surveyor>,
}

/// Runs until the peer stops.
pub(super) async fn run(consensus: &Consensus, alertmanagers: &Alertmanagers) {
    let mut applied = consensus.applied();
    let author = author_of(consensus);
    let mut last_round: Option<((View, Selections), Memory)> = None;
    while applied.wait_until(|state| !state.alerting().watches.is_empty()).await {
        let view = applied.current();
        let (compiled, memory) = last_round.take().unzip();
        let mut memory = memory.unwrap_or_default();
        let before = view.clone();
        let Ok(selections) = run_blocking(move || select(&before.state, compiled.as_ref())).await else { return };
        let answers = ask_all(alertmanagers, &view.state, &selections, &author, &memory.authorship).await;
        let before = view.clone();
        let after = applied.current();
        let now = Instant::now();
        let evaluation = run_blocking(move || {
            (memory.news(&before.state, &after.state, &selections, &answers, now), selections, memory)
        });
        let Ok((reports, selections, memory)) = evaluation.await else { return };
        for reports in reports.chunks(GROUPS_PER_ENTRY) {
            log(consensus, AlertCommand::NoteAlerts { based_on: view.revision, reports: reports.to_vec() }).await;
        }
        let has_question =
            |state: &State| state.alerting().watches.values().any(|watch| watch.asked_at > view.revision);
        // The next round begins after the pause, or at once for a new question.
        let _ = timeout(INTERVAL, applied.wait_until(has_question)).await;
        last_round = (!applied.current().state.alerting().watches.is_empty()).then_some(((view, selections), memory));
    }
}

/// Compiles the lists of the watched groups, unless the last round's selectors still hold.
fn select(state: &State, earlier: Option<&(View, Selections)>) -> Selections {
    let groups = state.alerting().watches.keys().filter_map(|name| state.groups().get(name));
    let selections = groups.map(|group| {
        let kept = earlier.and_then(|(view, selections)| {
            let selection = selections.get(&group.name)?;
            let before = (&*view.state, view.state.groups().get(&group.name)?);
            still_hold(selection.as_ref().ok().map(|it| it.as_slice()), before, (state, group)).then_some(selection)
        });
        (group.name.clone(), kept.cloned().unwrap_or_else(|| selectors_of(state, group).map(Arc::new)))
    });
    selections.collect()
}

/// Returns one answer for each URL of the connection.
async fn ask_all(
    alertmanagers: &Alertmanagers,
    state: &State,
    selections: &Selections,
    author: &str,
    authorship: &Authorship,
) -> Vec<Result<Answer, String>> {
    let alerting = state.alerting();
    let queries =
        selections.values().flatten().flat_map(|all| all.iter()).map(|selector| selector.filters.clone()).collect();
    match (alertmanagers.all().await, Heartbeat::parse(&alerting.heartbeat)) {
        (Ok(all), Ok(heartbeat)) => {
            let question = Question { alerting, heartbeat: heartbeat.as_ref(), queries, author, authorship };
            join_all(all.iter().map(|alertmanager| question.put_to(alertmanager))).await
        }
        (Err(problem), _) | (_, Err(problem)) => urls_of(state).iter().map(|_| Err(problem.clone())).collect(),
    }
}

fn urls_of(state: &State) -> &[String] {
    state.alerting().connection.as_ref().map_or(&[], |connection| &connection.urls)
}

impl Memory {
    /// The reports that change a watch. The answers are from between `state` and `later_state`. Blocks.
    fn news(
        &mut self,
        state: &State,
        later_state: &State,
        selections: &Selections,
        answers: &[Result<Answer, String>],
        now: Instant,
    ) -> Vec<(GroupName, AlertReport)> {
        let urls = urls_of(state);
        // The connection has just changed, and the poller is about to start again.
        if urls.len() != answers.len() {
            return Vec::new();
        }
        self.authorship = answers.iter().flatten().flat_map(|answer| answer.authorship.clone()).collect();
        self.surveyors.retain(|name, _| selections.get(name).is_some_and(Result::is_ok));
        let has_heartbeat = !state.alerting().heartbeat.is_empty();
        let earlier_silences = &std::mem::take(&mut self.silences);
        self.silences = earlier_silences.updated([state, later_state]);
        let round = Round { urls, answers, silences: &self.silences, earlier_silences, has_heartbeat, now };
        let reports = selections.iter().filter_map(|(name, selectors)| {
            let watch = state.alerting().watches.get(name)?;
            let report = match selectors {
                Ok(selectors) => match self.surveyors.entry(name.clone()).or_default().survey(&round, selectors, watch)
                {
                    Ok(survey) => report_of(survey, &round, state.groups().get(name)?, selectors, watch),
                    Err(unknown) => unknown,
                },
                Err(problem) => AlertReport::Unanswered(problem.clone()),
            };
            is_news(&report, watch).then(|| (name.clone(), report))
        });
        reports.collect()
    }
}

/// Only the end of a watch depends on the heartbeat's stage and on our silences. For other groups they are not logged.
fn report_of(
    survey: AlertSurvey,
    round: &Round<'_>,
    group: &Group,
    selectors: &[Selector],
    watch: &Watch,
) -> AlertReport {
    let alerts = within_bounds(survey.alerts, watch);
    if group.policy.alert_watch_time.0 == 0 {
        return AlertReport::Surveyed(AlertSurvey { alerts, ..AlertSurvey::default() });
    }
    let on_member =
        || round.silences.overlapping(selectors, |node| group.members.contains_key(node)).map(str::to_owned);
    AlertReport::Surveyed(AlertSurvey {
        alerts,
        heartbeat: survey.heartbeat,
        hidden_by: survey.hidden_by.or_else(on_member),
    })
}
