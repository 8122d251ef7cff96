//! Asks the Alertmanagers for the alerts of the watched groups, and logs what has changed. The API has no way to subscribe.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use futures::{StreamExt as _, stream};
use rollcall_ident::{GroupName, Millis};
use rollcall_rollout::{AlertCommand, AlertReport, State, Watch};
use tokio::time::{Instant, timeout};

use super::api::{Alertmanager, FiringAlert};
use super::report::{is_news, report_of};
use super::selection::{Selector, selectors_of, still_hold};
use super::{Alertmanagers, Outlived, log};
use crate::environment::run_blocking;
use crate::raft::{Consensus, View};
use crate::security::lock;

/// The pause between two rounds.
const INTERVAL: Duration = Duration::from_secs(2);

/// BOUND: all requests of one round. A slow Alertmanager must not hold the answers of the others back.
const LONGEST_ROUND: Duration = Duration::from_secs(7);

/// BOUND: the requests that one Alertmanager has at a time.
const PARALLEL_REQUESTS: usize = 4;

/// BOUND: the groups in one log entry.
const GROUPS_PER_ENTRY: usize = 8;

/// Each watched group's selectors, or why it has none.
type Selections = BTreeMap<GroupName, Result<Arc<Vec<Selector>>, String>>;

/// One Alertmanager's answer to each list of filters, or why none of them counts.
type Answers = Result<BTreeMap<Vec<String>, Result<Vec<FiringAlert>, String>>, String>;

/// Runs until the peer stops.
pub(super) async fn run(consensus: &Consensus, alertmanagers: &Alertmanagers, outlived: &Outlived) {
    let mut applied = consensus.applied();
    let mut compiled: Option<(View, Selections)> = None;
    while applied.wait_until(|state| !state.alerting().watches.is_empty()).await {
        let view = applied.current();
        let (own, earlier) = (view.clone(), compiled.take());
        let Ok(selections) = run_blocking(move || select(&own.state, earlier.as_ref())).await else { return };
        // A silence that is expired during the round may still be in an answer.
        let mut ended = lock(outlived).clone();
        let answers = ask_all(alertmanagers, &selections, view.state.alerting().settings.min_uptime).await;
        ended.extend(lock(outlived).iter().cloned());
        let (own, selected) = (view.clone(), selections.clone());
        let Ok(reports) = run_blocking(move || news(&own.state, &selected, &answers, &ended)).await else { return };
        for reports in reports.chunks(GROUPS_PER_ENTRY) {
            log(consensus, AlertCommand::NoteAlerts { based_on: view.revision, reports: reports.to_vec() }).await;
        }
        let has_question =
            |state: &State| state.alerting().watches.values().any(|watch| watch.asked_at > view.revision);
        // The next round begins after the pause, or at once for a new question.
        let _ = timeout(INTERVAL, applied.wait_until(has_question)).await;
        compiled = (!applied.current().state.alerting().watches.is_empty()).then_some((view, selections));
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

async fn ask_all(alertmanagers: &Alertmanagers, selections: &Selections, min_uptime: Millis) -> Vec<Answers> {
    let selectors = selections.values().flatten().flat_map(|selectors| selectors.iter());
    let queries: BTreeSet<Vec<String>> = selectors.map(|selector| selector.filters.clone()).collect();
    let ask_in_time = async |alertmanager: &Alertmanager| {
        let late = |_| Err(format!("{}: its answers are not complete within {LONGEST_ROUND:?}", alertmanager.url));
        timeout(LONGEST_ROUND, ask(alertmanager, queries.clone(), min_uptime)).await.unwrap_or_else(late)
    };
    match alertmanagers.all().await {
        Ok(all) => join_all(all.iter().map(&ask_in_time)).await,
        Err(problem) => vec![Err(problem)],
    }
}

/// ORDER: the uptime is read after the alerts, so that a restart between the two can't pass an empty list.
async fn ask(alertmanager: &Alertmanager, queries: BTreeSet<Vec<String>>, min_uptime: Millis) -> Answers {
    let began = Instant::now();
    let mut pending = stream::iter(queries)
        .map(|filters| async move { (alertmanager.alerts(&filters).await, filters) })
        .buffered(PARALLEL_REQUESTS);
    let mut answers = BTreeMap::new();
    while let Some((answer, filters)) = pending.next().await {
        let is_unanswered = answer.as_ref().is_err_and(|failed| failed.status.is_none());
        answers.insert(filters, answer.map_err(|failed| alertmanager.describe(&failed)));
        // One that is down would let every further request time out.
        if is_unanswered {
            alertmanager.status().await.map_err(|failed| alertmanager.describe(&failed))?;
        }
    }
    let status = alertmanager.status().await.map_err(|failed| alertmanager.describe(&failed))?;
    if u128::from(status.uptime.0).saturating_sub(began.elapsed().as_millis()) < u128::from(min_uptime.0) {
        return Err(format!("{}: it has run for less than {min_uptime}, so it may lack alerts", alertmanager.url));
    }
    Ok(answers)
}

fn news(
    state: &State,
    selections: &Selections,
    answers: &[Answers],
    outlived: &BTreeSet<String>,
) -> Vec<(GroupName, AlertReport)> {
    let reports = selections.iter().filter_map(|(name, selectors)| {
        let watch = state.alerting().watches.get(name)?;
        let report = match selectors {
            Ok(selectors) => unite(selectors, answers, watch, outlived),
            Err(problem) => AlertReport::Unanswered(problem.clone()),
        };
        is_news(&report, watch).then(|| (name.clone(), report))
    });
    reports.collect()
}

/// Alertmanagers don't share alerts, so one that any of them has counts. An answer counts only if it is complete.
fn unite(selectors: &[Selector], answers: &[Answers], watch: &Watch, outlived: &BTreeSet<String>) -> AlertReport {
    let (mut complete, mut problems) = (Vec::new(), Vec::new());
    for of_one in answers {
        let lists: Result<Vec<_>, &String> = of_one.as_ref().and_then(|answers| {
            selectors.iter().map(|selector| Ok((selector, answers[&selector.filters].as_ref()?))).collect()
        });
        match lists {
            Ok(lists) => complete.extend(lists),
            Err(problem) => problems.push(problem.as_str()),
        }
    }
    if problems.len() == answers.len() {
        return AlertReport::Unanswered(problems.join("; "));
    }
    let selected = complete.into_iter().flat_map(|(selector, alerts)| {
        alerts.iter().filter(|alert| selector.selects(alert)).map(|alert| (alert, selector.fails))
    });
    report_of(selected, watch, outlived)
}
