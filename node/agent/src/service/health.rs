//! Samples the running process and derives its health. `status.rs` reports the result to the coordinator.
//!
//! # Invariants
//! - A sample belongs to one instance. A sample of an old instance never counts for a new one.
//! - An exit makes the health critical at once, without waiting for a sample.
//! - The checks for another node's turn don't make a healthy service unhealthy sooner than its own checks would.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use rollcall_ident::ReleaseIdent;
use rollcall_steps::{Health, HealthRules, Instance, ServiceFacts};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::context::service::ServiceContext;

use crate::context::process_view::ProcessView;
use crate::host::backoff::Backoff;
use crate::host::task::spawn;
use crate::service::logs::Subject;
use crate::service::sample::{Sample, UP_IS_HEALTHY_AFTER, take_sample};
use crate::service::sites::SiteChecks;

/// The time between samples during a soak: short enough to see a brief outage, long enough to keep checks cheap.
const SOAK_INTERVAL: Duration = Duration::from_secs(1);

/// The longest time between samples while they report progress. BOUND: each may add an entry to the log.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

const FIRST_DELAY: Duration = Duration::from_millis(250);

/// How often the service is sampled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SamplingMode {
    /// At the configured interval.
    #[default]
    Idle,
    /// A step is verifying: with back-off until healthy, then at the soak interval.
    Verifying,
}

/// The settings of the health sampler.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HealthSettings {
    /// The group's rules for deriving health from samples.
    pub rules: HealthRules,
    /// How often to sample.
    pub mode: SamplingMode,
    /// The coordinator's request for a good sample, or 0 if there is none. An idle service gets it for another node's turn.
    pub soak_request: u64,
}

impl HealthSettings {
    /// The rules in effect. During verification one bad sample restarts the soak, whatever `failure_threshold` says.
    fn effective_rules(self) -> HealthRules {
        match self.mode {
            SamplingMode::Idle => self.rules,
            SamplingMode::Verifying => HealthRules { failure_threshold: 1, ..self.rules },
        }
    }

    /// Whether the change from `before` needs no immediate sample.
    fn keeps_schedule_of(self, before: Self) -> bool {
        let has_new_request = self.soak_request != before.soak_request && self.soak_request != 0;
        let starts_verifying = self.mode == SamplingMode::Verifying && before.mode == SamplingMode::Idle;
        self.rules == before.rules && !has_new_request && !starts_verifying
    }
}

/// The service's current health.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HealthView {
    /// The sampled instance, or `None` if no process runs.
    pub instance: Option<Instance>,
    /// The health after applying the thresholds.
    pub health: Health,
    /// Why the service is not healthy.
    pub detail: String,
    /// Whether the service reports itself as the primary.
    pub primary: bool,
    /// The output of the `suitability` hook.
    pub priority: Option<u64>,
    /// True until an adopted process has been sampled. Nothing is reported meanwhile, so that an agent restart does not
    /// make a healthy member look unhealthy.
    pub is_pending: bool,
    /// The latest soak confirmation request that a good sample has satisfied.
    pub confirmed: u64,
    /// What the hooks say about the instance.
    pub facts: ServiceFacts,
    /// The last of the [`FreshChecks`](crate::context::fresh_checks::FreshChecks) that this view answers. Without a process it answers all.
    pub answered: u64,
}

impl Default for HealthView {
    fn default() -> Self {
        let detail = "not running".to_owned();
        Self {
            instance: None,
            health: Health::Critical,
            detail,
            primary: false,
            priority: None,
            is_pending: false,
            confirmed: 0,
            facts: ServiceFacts::default(),
            answered: u64::MAX,
        }
    }
}

impl HealthView {
    /// The view before the first sample.
    pub(crate) fn pending() -> Self {
        let detail = rollcall_ident::NOT_CHECKED_YET.to_owned();
        Self { health: Health::Unknown, detail, is_pending: true, answered: 0, ..Self::default() }
    }

    fn of(instance: &Instance, sample: Sample) -> Self {
        let Sample { health, detail, primary, priority, facts, .. } = sample;
        Self { instance: Some(instance.clone()), health, detail, primary, priority, facts, ..Self::default() }
    }

    fn unsampled(instance: &Instance) -> Self {
        let detail = rollcall_ident::NOT_CHECKED_YET.to_owned();
        Self { instance: Some(instance.clone()), health: Health::Unknown, detail, answered: 0, ..Self::default() }
    }

    /// The priority, if the next sample only keeps a soak going. The sample that ends the soak asks for it again.
    fn priority_during_soak(&self, settings: HealthSettings, requested_check: u64) -> Option<u64> {
        let is_soaking = settings.mode == SamplingMode::Verifying && self.health.is_good(settings.rules);
        let is_asked = settings.soak_request > self.confirmed || requested_check > self.answered;
        self.priority.filter(|_| is_soaking && !is_asked)
    }

    /// The priority, if the next sample only answers another node's turn.
    fn priority_during_recheck(&self, settings: HealthSettings, requested_check: u64) -> Option<u64> {
        let is_recheck = settings.mode == SamplingMode::Idle && settings.soak_request > self.confirmed;
        self.priority.filter(|_| is_recheck && self.health.is_good(settings.rules) && requested_check <= self.answered)
    }

    fn with_log_tail(mut self, log_tail: String) -> Self {
        self.facts.log_tail = log_tail;
        self
    }
}

/// Counts consecutive good and bad samples.
#[derive(Debug, Default)]
struct Streaks {
    good: u32,
    bad: u32,
}

impl Streaks {
    /// Counts a sample and returns the new health.
    fn record(&mut self, sample: Health, before: Health, rules: HealthRules) -> Health {
        if sample.is_good(rules) {
            (self.good, self.bad) = (self.good.saturating_add(1), 0);
            if before.is_good(rules) || self.good >= rules.success_threshold { sample } else { before }
        } else {
            (self.good, self.bad) = (0, self.bad.saturating_add(1));
            if !before.is_good(rules) || self.bad >= rules.failure_threshold { sample } else { before }
        }
    }
}

/// Samples each instance of the service and publishes its health to `view`.
pub(crate) async fn watch_health(
    context: Arc<ServiceContext>,
    mut process: watch::Receiver<ProcessView>,
    mut settings: watch::Receiver<HealthSettings>,
    view: watch::Sender<HealthView>,
) {
    loop {
        let seen = process.borrow_and_update().clone();
        match seen.instance {
            None => {
                let is_verifying = settings.borrow().mode == SamplingMode::Verifying;
                let log_tail = if is_verifying { view.borrow().facts.log_tail.clone() } else { String::new() };
                view.send_replace(gone(&seen).with_log_tail(log_tail));
                let adding_log_tail = async {
                    if is_verifying {
                        publish(&view, gone(&seen).with_log_tail(context.log_tail(Subject::Service).await));
                    }
                    if seen.is_starting {
                        follow_long_start(&context, &view).await;
                    }
                    std::future::pending().await
                };
                tokio::select! {
                    () = adding_log_tail => {}
                    changed = process.changed() => if changed.is_err() { return },
                }
            }
            Some(instance) => {
                let since = seen.up_since.unwrap_or_else(Instant::now);
                if !seen.is_adopted {
                    let log_tail = view.borrow().facts.log_tail.clone();
                    view.send_replace(HealthView::unsampled(&instance).with_log_tail(log_tail));
                }
                let watching = watch_instance(&context, &instance, since, &mut settings, &view);
                tokio::select! {
                    () = watching => return,
                    // The instance is gone, so discard any sample in progress.
                    changed = until_other_instance(&mut process, &instance) => if changed.is_err() { return },
                }
            }
        }
    }
}

/// Reports the progress of a unit that recovers before it counts as started, as a Galera member does.
async fn follow_long_start(context: &Arc<ServiceContext>, view: &watch::Sender<HealthView>) {
    let in_use = context.node.in_use.lock().unwrap_or_else(PoisonError::into_inner).get(&context.group).cloned();
    let Some(current) = in_use.filter(|_| context.unit.is_some()).and_then(|all| all.into_iter().next()) else {
        return;
    };
    loop {
        tokio::time::sleep(PROGRESS_INTERVAL).await;
        let Some(sample) = sample_detached(context, &current, Duration::ZERO, Some(0)).await else { return };
        if !sample.facts.progress.is_empty() {
            let mut next = HealthView { detail: sample.detail, ..view.borrow().clone() };
            next.facts.progress = sample.facts.progress;
            publish(view, next);
        }
    }
}

fn gone(seen: &ProcessView) -> HealthView {
    let detail = seen.last_exit.clone().unwrap_or_else(|| "not running".to_owned());
    HealthView { detail, ..HealthView::default() }
}

async fn until_other_instance(
    process: &mut watch::Receiver<ProcessView>,
    instance: &Instance,
) -> Result<(), watch::error::RecvError> {
    process.wait_for(|view| view.instance.as_ref() != Some(instance)).await.map(|_| ())
}

/// Samples one instance until the future is dropped.
async fn watch_instance(
    context: &Arc<ServiceContext>,
    instance: &Instance,
    since: Instant,
    settings: &mut watch::Receiver<HealthSettings>,
    view: &watch::Sender<HealthView>,
) {
    let interval = Duration::from_millis(context.health_check_interval.0);
    let mut backoff = Backoff::new(FIRST_DELAY, interval);
    let mut streaks = Streaks::default();
    let mut site_checks = SiteChecks::default();
    let mut requests = context.fresh_checks.requests.subscribe();
    let (mut counted_at, mut ranked_at) = (Instant::now(), Instant::now());
    loop {
        let requested = *requests.borrow();
        let has_new_hooks = requested.last_with_new_hooks > view.borrow().answered;
        let priority = view.borrow().priority_during_soak(*settings.borrow(), requested.last).or_else(|| {
            let recent = view.borrow().priority_during_recheck(*settings.borrow(), requested.last);
            recent.filter(|_| ranked_at.elapsed() < interval)
        });
        if priority.is_none() {
            ranked_at = Instant::now();
        }
        let Some(mut sample) = sample_detached(context, &instance.release, since.elapsed(), priority).await else {
            return;
        };
        if has_new_hooks {
            // After a reload, the earlier answers are those of the old workers.
            site_checks = SiteChecks::default();
        }
        // ORDER: the last wait of a good sample, so that none confirms a soak without the sites.
        site_checks.add_to(&mut sample, context).await;
        let sampled_at = Instant::now();
        let settings_at_end = *settings.borrow();
        sample.facts.log_tail = log_tail_after(context, sample.health, settings_at_end, view).await;
        let now = *settings.borrow_and_update();
        let HealthSettings { rules, mut mode, mut soak_request } = now;
        let (before, confirmed) = (view.borrow().health, view.borrow().confirmed);
        let before = if has_new_hooks && !sample.health.is_good(rules) { Health::Unknown } else { before };
        let fails_recheck = mode == SamplingMode::Idle && soak_request > confirmed && !sample.health.is_good(rules);
        let is_extra = sampled_at < counted_at + interval && requested.last <= view.borrow().answered;
        let health = if fails_recheck && is_extra && before.is_good(rules) {
            before
        } else {
            counted_at = sampled_at;
            streaks.record(sample.health, before, now.effective_rules())
        };
        let has_failed_recheck = fails_recheck && health.is_good(rules);
        sample.facts.has_failed_recheck = has_failed_recheck;
        // A sample confirms the soak if it began while the service was healthy and ended after the request arrived.
        let confirms_soak = before.is_good(rules) && health.is_good(rules) && sample.health.is_good(rules);
        let confirmed = if confirms_soak { soak_request.max(confirmed) } else { confirmed };
        if health.is_good(rules) && !sample.health.is_good(rules) {
            sample.facts = sample.facts.of_tolerated_failure(&view.borrow().facts);
        }
        publish(view, HealthView { health, confirmed, answered: requested.last, ..HealthView::of(instance, sample) });
        loop {
            let delay = match (health.is_good(rules) && !has_failed_recheck, mode) {
                (true, SamplingMode::Idle) => interval,
                (true, SamplingMode::Verifying) => SOAK_INTERVAL.min(interval),
                (false, _) if !view.borrow().facts.progress.is_empty() => PROGRESS_INTERVAL,
                (false, _) => retry_delay(&mut backoff, since, interval),
            };
            tokio::select! {
                () = tokio::time::sleep_until((sampled_at + delay).min(counted_at + interval)) => break,
                _ = requests.wait_for(|requests| requests.last > requested.last) => break,
                changed = settings.changed() => if changed.is_err() { return },
            }
            let now = *settings.borrow_and_update();
            if !now.keeps_schedule_of(HealthSettings { rules, mode, soak_request }) {
                // The new settings need a sample now.
                backoff.reset();
                break;
            }
            (mode, soak_request) = (now.mode, now.soak_request);
        }
    }
}

/// The cluster fails a step at `healthy_deadline` without asking the agent. So while the service is verified, its status
/// carries the end of its logs as of the last bad sample.
async fn log_tail_after(
    context: &ServiceContext,
    sample: Health,
    settings: HealthSettings,
    view: &watch::Sender<HealthView>,
) -> String {
    match settings.mode {
        SamplingMode::Idle => String::new(),
        SamplingMode::Verifying if sample.is_good(settings.rules) => view.borrow().facts.log_tail.clone(),
        SamplingMode::Verifying => context.log_tail(Subject::Service).await,
    }
}

/// Takes a sample on its own task, so that its hooks finish and are reaped even if the caller is cancelled.
async fn sample_detached(
    context: &Arc<ServiceContext>,
    release: &ReleaseIdent,
    up: Duration,
    known_priority: Option<u64>,
) -> Option<Sample> {
    let (context, release) = (Arc::clone(context), release.clone());
    spawn(async move { take_sample(&context, &release, up, known_priority).await }).await.ok()
}

/// The next back-off delay, shortened to the moment when a service without a health check becomes healthy.
fn retry_delay(backoff: &mut Backoff, since: Instant, interval: Duration) -> Duration {
    let delay = backoff.next_delay();
    match UP_IS_HEALTHY_AFTER.checked_sub(since.elapsed()) {
        Some(left) if left < delay && left > Duration::ZERO => left + Duration::from_millis(1),
        _ => delay.min(interval),
    }
}

fn publish(view: &watch::Sender<HealthView>, next: HealthView) {
    view.send_if_modified(|view| {
        let is_new = *view != next;
        *view = next;
        is_new
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_samples_within_a_soak_keep_the_priority() {
        let view = HealthView { health: Health::Healthy, priority: Some(7), answered: 3, ..HealthView::default() };
        let soaking = HealthSettings { mode: SamplingMode::Verifying, ..HealthSettings::default() };
        assert_eq!(view.priority_during_soak(soaking, 3), Some(7));
        assert_eq!(view.priority_during_soak(soaking, 4), None);
        assert_eq!(view.priority_during_soak(HealthSettings { soak_request: 1, ..soaking }, 3), None);
        assert_eq!(view.priority_during_soak(HealthSettings::default(), 3), None);
        assert_eq!(HealthView { health: Health::Critical, ..view }.priority_during_soak(soaking, 3), None);
    }

    #[test]
    fn check_for_another_turn_keeps_the_priority_of_a_healthy_service() {
        let view = HealthView { health: Health::Healthy, priority: Some(7), answered: 3, ..HealthView::default() };
        let asked = HealthSettings { soak_request: 1, ..HealthSettings::default() };
        assert_eq!(view.priority_during_recheck(asked, 3), Some(7));
        assert_eq!(view.priority_during_recheck(asked, 4), None);
        assert_eq!(view.priority_during_recheck(HealthSettings::default(), 3), None);
        assert_eq!(view.priority_during_recheck(HealthSettings { mode: SamplingMode::Verifying, ..asked }, 3), None);
    }

    #[test]
    fn thresholds_count_samples_in_a_row() {
        let rules = HealthRules { warning_is_good: false, success_threshold: 2, failure_threshold: 3 };
        let mut streaks = Streaks::default();
        use Health::{Critical, Healthy, Unknown, Warning};
        let mut health = Unknown;
        let mut seen = Vec::new();
        for sample in [Healthy, Warning, Healthy, Healthy, Critical, Critical, Healthy, Critical, Critical, Critical] {
            health = streaks.record(sample, health, rules);
            seen.push(health);
        }
        let expected = [Unknown, Warning, Warning, Healthy, Healthy, Healthy, Healthy, Healthy, Healthy, Critical];
        assert_eq!(seen, expected);
    }

    #[test]
    fn one_bad_sample_is_enough_while_a_step_verifies() {
        let rules = HealthRules { failure_threshold: 3, ..HealthRules::default() };
        let judged = |mode| {
            let now = HealthSettings { rules, mode, soak_request: 0 }.effective_rules();
            Streaks::default().record(Health::Critical, Health::Healthy, now)
        };
        assert_eq!((judged(SamplingMode::Idle), judged(SamplingMode::Verifying)), (Health::Healthy, Health::Critical));
    }

    #[test]
    fn on_warning_decides_whether_a_warning_is_good() {
        let pass = HealthRules { warning_is_good: true, ..HealthRules::default() };
        assert!(Health::Warning.is_good(pass));
        assert!(!Health::Warning.is_good(HealthRules::default()));
    }
}
