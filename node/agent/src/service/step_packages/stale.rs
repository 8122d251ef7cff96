//! Keeps track of the processes that still use files which a package has replaced.
//!
//! The agent looks when the service starts, when one of these processes ends, and when `upgrade` asks.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;

use crate::context::package_state::StaleView;
use crate::context::service::ServiceContext;
use crate::host::process::Process;
use crate::tools::package_worker::{Question, ask, pins_of};
use crate::tools::releases::Release;

/// BOUND: the time for one look.
const LIMIT: Duration = Duration::from_secs(60);

/// BOUND: the time between two looks, however often a service replaces its workers.
const LEAST_INTERVAL: Duration = Duration::from_secs(2);

impl ServiceContext {
    /// Looks again, if the service runs a release that pins packages.
    pub async fn look_for_stale_units(&self) -> StaleView {
        if let Err(error) = self.find_stale_units().await {
            tracing::warn!(group = %self.group, %error, "can't look for replaced files");
        }
        self.packages.stale.borrow().clone()
    }

    /// The same, with its error. Without such a release it finds nothing.
    async fn find_stale_units(&self) -> Result<StaleView, String> {
        let instance =
            self.process.borrow().instance.clone().filter(|it| self.unit.is_some() && !it.release.is_placeholder());
        let release = instance.as_ref().and_then(|instance| self.store.load(&instance.release).ok());
        let view = match release {
            Some(release) => self.find_stale_units_of(&release).await?,
            None => None,
        };
        Ok(view.unwrap_or_default())
    }

    /// Looks at the running process and the packages of `release`, which it may not run yet. `None` if that pins none.
    pub(in crate::service) async fn find_stale_units_of(&self, release: &Release) -> Result<Option<StaleView>, String> {
        let packages: Vec<String> = pins_of(release).into_iter().flat_map(|pin| pin.names).collect();
        if packages.is_empty() {
            return Ok(None);
        }
        let instance = self.process.borrow().instance.clone();
        let found = ask(Question::Stale(packages, instance.as_ref().map(|instance| instance.pid)), LIMIT).await?;
        let differences = self.node.reportable_remarks(self.package_folders().differences(None));
        let staying_versions = self.node.reportable_remarks(self.package_folders().staying_versions());
        let view = StaleView { instance, found, differences, staying_versions };
        self.packages.stale.send_replace(view.clone());
        Ok(Some(view))
    }
}

/// Keeps the service's [`StaleView`] current.
pub async fn watch_stale_units(context: Arc<ServiceContext>) {
    let (mut process, mut stale) = (context.process.subscribe(), context.packages.stale.subscribe());
    loop {
        let instance = process.borrow_and_update().instance.clone();
        context.look_for_stale_units().await;
        tokio::time::sleep(LEAST_INTERVAL).await;
        loop {
            let mut exits = JoinSet::new();
            for pid in stale.borrow_and_update().found.units.iter().map(|stale| stale.pid) {
                exits.spawn(async move {
                    if let Some(process) = Process::watch(pid) {
                        process.exited().await;
                    }
                });
            }
            tokio::select! {
                _ = stale.changed() => {}
                Some(_) = exits.join_next() => break,
                _ = process.wait_for(|view| view.instance.is_some() && view.instance != instance) => break,
            }
        }
    }
}
