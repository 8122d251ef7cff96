//! Starts one service: recovers it from its journal and spawns its tasks.

use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use rollcall_ident::ReleaseIdent;
use rollcall_steps::{Baseline, Drain, Event, Facts, Instance, Member, Reason, Recovery, ServiceStatus, recover};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::context::placeholder::placeholder;
use crate::context::release_to_adopt::ReleaseToAdopt;
use crate::context::service::ServiceContext;
use crate::duties::lock::drain_of_older_agent;
use crate::duties::step::{Engine, EngineChannels};
use crate::host::disk::{Journal, read_sealed_text};
use crate::service::adoption::{check_same_driver, register_unit};
use crate::service::borrowed_hooks::borrow_ordered_hooks;
use crate::service::driver::{Supervisor, find_running};
use crate::service::error::ServiceError;
use crate::service::health::{HealthSettings, HealthView, watch_health};
use crate::service::last_check::check_before_commit_point_b;
use crate::service::post_run::run_post_run;
use crate::service::prefetch::run_prefetch;
use crate::service::preflight::EarlyChecks;
use crate::service::readers::follow_readers;
use crate::service::status::{Inputs, publish_status, repeat_facts};
use crate::service::step_packages::watch_stale_units;

/// How long a hello waits for a health sample of each service. A health check may take 10 s.
const FIRST_SAMPLE_LIMIT: Duration = Duration::from_secs(12);

/// A handle to a managed service.
#[derive(Debug, Clone)]
pub struct Service {
    context: Arc<ServiceContext>,
    status: watch::Receiver<ServiceStatus>,
    /// The driver ends with the engine, even if a handle remains.
    supervisor: Weak<Supervisor>,
}

impl Service {
    /// Recovers the service and spawns its tasks on `tasks`. They end only with an error.
    ///
    /// # Errors
    /// [`ServiceError`] if the service's files cannot be used.
    pub async fn start(
        context: Arc<ServiceContext>,
        adopt: Option<&ReleaseToAdopt>,
        tasks: &mut JoinSet<Result<(), ServiceError>>,
    ) -> Result<Self, ServiceError> {
        let mut journal = Journal::open(&context.layout.journal())?;
        restore_current(&context, &mut journal)?;
        import_drain(&context, &mut journal)?;
        check_same_driver(&context, journal.state().current.is_some())?;
        if let Some(unit) = context.unit.clone() {
            register_unit(&context, &mut journal, &unit, adopt).await?;
            let current = journal.state().current.clone();
            let release = current.clone().unwrap_or_else(placeholder);
            let supervisor = Supervisor::for_unit(Arc::clone(&context), unit, release.clone()).await;
            let seen = supervisor.view().borrow().clone();
            if current.is_none() && (seen.instance.is_some() || seen.is_starting) {
                journal.adopt(&release)?;
            }
            return Ok(Self::spawn_tasks(context, journal, supervisor, tasks));
        }
        let facts = Facts { boot_id: context.node.boot_id };
        let recovery = recover(journal.events(), &facts).expect("opening the journal has folded it");
        let running = find_running(
            &context.layout,
            context.node.node_id,
            &context.group,
            context.node.boot_id,
            last_instance(&recovery),
        );
        log_recovery(&context, &recovery, running.as_ref().map(|found| &found.instance));

        let supervisor = Supervisor::spawn(Arc::clone(&context), running);
        Ok(Self::spawn_tasks(context, journal, supervisor, tasks))
    }

    fn spawn_tasks(
        context: Arc<ServiceContext>,
        journal: Journal,
        supervisor: Supervisor,
        tasks: &mut JoinSet<Result<(), ServiceError>>,
    ) -> Self {
        let (current, current_seen) = watch::channel(journal.state().current.clone());
        let orders_seen = context.node.sequencer.add(Member::new(context.group.clone(), journal.state().clone()));
        let journal = Arc::new(Mutex::new(journal));
        let (settings, settings_seen) = watch::channel(HealthSettings::default());
        let (health, health_seen) = watch::channel(HealthView::pending());
        let (prefetched, prefetched_seen) = watch::channel(None);
        let (target_voters, target_voters_seen) = watch::channel(None);
        let (status_requests, status_requests_seen) = watch::channel(0);
        let (hook_says, hook_says_seen) = watch::channel(String::new());
        let (still_drained, still_drained_seen) = watch::channel(String::new());
        let (status, status_seen) = watch::channel(ServiceStatus::unknown(context.group.clone()));

        let inputs = Inputs {
            current: current_seen,
            health: health_seen.clone(),
            process: supervisor.view(),
            prefetched: prefetched_seen,
            stale: context.packages.stale.subscribe(),
            target_voters: target_voters_seen,
            hook_says: hook_says_seen,
            still_drained: still_drained_seen,
            status_requests: status_requests_seen,
            feature_level: context.node.feature_level.subscribe(),
        };
        let mut part = |name, work| spawn_task(tasks, &context, name, work);
        part("health watch", Box::pin(watch_health(Arc::clone(&context), supervisor.view(), settings_seen, health)));
        part("post-run", Box::pin(run_post_run(Arc::clone(&context), supervisor.view())));
        part("status", Box::pin(publish_status(Arc::clone(&context), inputs, status)));
        part("facts", Box::pin(repeat_facts(Arc::clone(&context), status_seen.clone())));
        part("fresh check", Box::pin(check_before_commit_point_b(Arc::clone(&context))));
        part("look for replaced files", Box::pin(watch_stale_units(Arc::clone(&context))));
        let checks = EarlyChecks { journal: Arc::clone(&journal), status: status_seen.clone(), target_voters };
        let prefetch = run_prefetch(Arc::clone(&context), orders_seen.clone(), checks, prefetched);
        part("prefetch", Box::pin(prefetch));
        part("borrowed hooks", Box::pin(borrow_ordered_hooks(Arc::clone(&context), orders_seen.clone())));
        part("readers", Box::pin(follow_readers(Arc::clone(&context), orders_seen.clone())));
        let channels = EngineChannels {
            orders: orders_seen,
            health: health_seen,
            settings,
            current,
            status_requests,
            hook_says,
            still_drained,
        };
        let supervisor = Arc::new(supervisor);
        tasks.spawn(Engine::new(Arc::clone(&context), journal, Arc::clone(&supervisor), channels).run());
        Self { context, status: status_seen, supervisor: Arc::downgrade(&supervisor) }
    }

    pub(super) fn supervisor(&self) -> Result<Arc<Supervisor>, String> {
        self.supervisor.upgrade().ok_or_else(|| "the agent does not manage it any more".to_owned())
    }

    /// The group.
    #[must_use]
    pub fn group(&self) -> &rollcall_ident::GroupName {
        &self.context.group
    }

    /// What its tasks share.
    #[must_use]
    pub fn context(&self) -> &Arc<ServiceContext> {
        &self.context
    }

    /// Subscribes to the status.
    #[must_use]
    pub fn view(&self) -> watch::Receiver<ServiceStatus> {
        self.status.clone()
    }

    /// The current status.
    #[must_use]
    pub fn status(&self) -> ServiceStatus {
        self.status.borrow().clone()
    }
}

/// Waits until each service has been sampled, with a timeout because a health check may hang.
pub async fn wait_for_first_samples(services: impl Iterator<Item = &Service>) {
    let views: Vec<_> = services.map(Service::view).collect();
    let all = async {
        for mut view in views {
            let _ = view.wait_for(|status| !status.is_pending).await;
        }
    };
    let _ = tokio::time::timeout(FIRST_SAMPLE_LIMIT, all).await;
}

type Work = std::pin::Pin<Box<dyn Future<Output = ()> + Send>>;

fn spawn_task(
    tasks: &mut JoinSet<Result<(), ServiceError>>,
    context: &Arc<ServiceContext>,
    part: &'static str,
    work: Work,
) {
    let group = context.group.clone();
    tasks.spawn(async move {
        work.await;
        Err(ServiceError::Ended { part, group })
    });
}

/// Restores the current release from its second copy if the whole journal was lost.
fn restore_current(context: &ServiceContext, journal: &mut Journal) -> Result<(), ServiceError> {
    if !journal.events().is_empty() {
        return Ok(());
    }
    let text = read_sealed_text(&context.layout.current())?.unwrap_or_default();
    let Ok(current) = text.trim().parse::<ReleaseIdent>() else { return Ok(()) };
    tracing::warn!(group = %context.group, release = %current, "the journal is empty; restoring the current release from the second copy");
    let baseline = Baseline { installed: [current.bare()].into(), current: Some(current), ..Baseline::default() };
    journal.append(&[Event::Baseline(baseline)])?;
    Ok(())
}

/// Version 0.2 keeps a passive service's drain outside the journal: in a marker for a reboot, or in the lock's record.
fn import_drain(context: &ServiceContext, journal: &mut Journal) -> Result<(), ServiceError> {
    let marker = context.layout.drained();
    let for_reboot = marker.exists().then(|| Drain::begun(Reason::OtherReboot));
    if let Some(drain) = drain_of_older_agent(&context.layout.node(), &context.group)?.or(for_reboot) {
        journal.append(&[Event::LeftDrained(drain)])?;
        // CRASH: if the marker stays, `undrain` only runs again.
        let _ = std::fs::remove_file(marker);
    }
    Ok(())
}

/// The last instance in the journal, used if the process records are lost.
fn last_instance(recovery: &Recovery) -> Option<Instance> {
    recovery.state.step.as_ref()?.last_instance().cloned()
}

fn log_recovery(context: &ServiceContext, recovery: &Recovery, running: Option<&Instance>) {
    let step = recovery.state.open_step();
    tracing::info!(
        group = %context.group,
        current = %recovery.state.current.as_ref().map_or_else(|| "none".to_owned(), ToString::to_string),
        running = %running.map_or_else(|| "nothing".to_owned(), |instance| instance.pid.to_string()),
        service = if recovery.state.is_left_down { "left down by order" } else { "to be up" },
        step = %step.map_or_else(|| "none open".to_owned(), |step| format!("{:?}", step.status)),
        next = ?recovery.action,
        "recovered"
    );
}
