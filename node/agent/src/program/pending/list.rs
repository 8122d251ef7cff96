//! Answers a query for the names of the pending updates, from the last scan.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::mask_secrets;
use rollcall_packages::{Folders, KernelTrials, Pending, ScanContext, UnbootedKernel, Update, UpdateStatus, Urgency};
use rollcall_proto::v1;
use tokio::sync::{Notify, watch};

use super::summary::{owner_of, packages_of_groups, summarize};
use super::{LIMIT, LatestScan};
use crate::context::node::NodeContext;
use crate::duties::roster::Services;
use crate::duties::task::class_of;
use crate::service::risks::PutOff;
use crate::tools::package_worker::{Question, ask};

/// BOUND: the wait for a scan that is due. The peer waits a second longer.
const PATIENCE: Duration = Duration::from_secs(6);

/// BOUND: these let the answer fit into one message.
const MAX_PACKAGES: usize = 5_000;
const MAX_INSTALLED: usize = 10_000;
pub(super) const MAX_UNITS: usize = 20;

/// Follows the agent's scans.
#[derive(Debug, Clone)]
pub struct Scans {
    pub(super) latest: watch::Receiver<LatestScan>,
    pub(super) node: Arc<NodeContext>,
    pub(super) folders: Folders,
    pub(super) outdated: Arc<Notify>,
}

impl Scans {
    /// # Errors
    /// Why the agent can't name them now.
    pub async fn list(mut self, query: &v1::UpdatesQuery, services: &Services) -> Result<v1::UpdateList, String> {
        let Ok(found) = tokio::time::timeout(PATIENCE, self.next(query.is_current)).await else {
            return if query.is_current {
                Ok(v1::UpdateList { is_scanning: true, ..v1::UpdateList::default() })
            } else {
                Err("its packages are changing, or its agent still scans them; ask again".to_owned())
            };
        };
        let (found, context) = found?;
        self.list_of(&found, &context, query, services)
    }

    pub(super) fn list_of(
        &self,
        found: &Result<Pending, String>,
        context: &ScanContext,
        query: &v1::UpdatesQuery,
        services: &Services,
    ) -> Result<v1::UpdateList, String> {
        let pending = found.as_ref().map_err(Clone::clone)?;
        let groups = packages_of_groups(services);
        let mut list = select(pending, query)?;
        for row in list.packages.iter_mut().chain(&mut list.without_update) {
            row.group = owner_of(pending, &groups, &row.name).cloned().unwrap_or_default();
            if query.is_current {
                row.newer_versions = pending.newer_versions.get(&row.name).cloned().unwrap_or_default();
            }
            let obstacle = context.obstacles.get(&row.name).filter(|obstacle| obstacle.version == row.offered);
            row.obstacle = obstacle.map(|obstacle| mask_secrets(&obstacle.cause).to_string()).unwrap_or_default();
        }
        if query.is_current {
            let put_off = PutOff::load(&self.folders);
            list.put_off = put_off.still_due(pending, self.node.boot_id);
            list.interrupted_jobs = put_off.interrupted_jobs(self.node.boot_id);
            list.missing_kernel = pending.unbooted_kernel.clone().map(|kernel| self.missing(kernel));
        }
        if let Some(asked) = &query.installed {
            // Whoever asks relies on this machine being well.
            self.node.losses_changed.notify_one();
            list.installed = installed_versions(pending, asked)?;
        }
        list.counts = Some(rollcall_wire::pending_updates(summarize(found, &groups)));
        list.follows_installation = pending.basis.installation.unwrap_or_default();
        Ok(list)
    }

    fn missing(&self, UnbootedKernel { release, is_passed_over }: UnbootedKernel) -> v1::MissingKernel {
        let trial = KernelTrials::of(&self.folders).load().unwrap_or_default();
        let failure = trial.and_then(|trial| trial.failure_of(&release)).filter(|_| is_passed_over);
        let failure = failure.map(|failure| failure.name().to_owned()).unwrap_or_default();
        v1::MissingKernel { release, is_passed_over, failure }
    }

    /// The last scan, or the one that is due. One that `is_current` follows the last installation and the last refresh.
    pub(super) async fn next(
        &mut self,
        is_current: bool,
    ) -> Result<(Arc<Result<Pending, String>>, ScanContext), String> {
        loop {
            if self.latest.borrow().is_none() {
                self.node.scan_timing.request_scan();
            }
            let found = self.latest.wait_for(Option::is_some).await.ok().and_then(|scan| scan.clone());
            let found = found.ok_or("its agent does not report on system packages")?;
            let Some(pending) = Result::as_ref(&found).ok().filter(|_| is_current) else {
                return Ok((found, ScanContext::default()));
            };
            let context: ScanContext = ask(Question::ScanContext(self.folders.clone()), LIMIT).await?;
            if self.latest.has_changed().unwrap_or_default() {
                continue;
            }
            if pending.basis == context.basis {
                return Ok((found, context));
            }
            self.outdated.notify_one();
            let _ = self.latest.changed().await;
        }
    }
}

fn installed_versions(pending: &Pending, query: &v1::InstalledQuery) -> Result<Vec<v1::InstalledVersion>, String> {
    if pending.versions.len() > MAX_INSTALLED {
        return Err(format!("it has more than {MAX_INSTALLED} packages"));
    }
    let unused = pending.unused_versions.packages(&query.no_restart).map_err(|error| error.to_string())?;
    let row = |(name, version): (&String, &String)| v1::InstalledVersion {
        name: name.clone(),
        version: version.clone(),
        in_use: !unused.contains(name),
    };
    Ok(pending.versions.iter().map(row).collect())
}

fn select(pending: &Pending, query: &v1::UpdatesQuery) -> Result<v1::UpdateList, String> {
    let (mut names, mut matched_patterns) = (BTreeSet::new(), Vec::new());
    for pattern in &query.packages {
        let matches = pending.packages_like(pattern).map_err(|error| error.to_string())?;
        matched_patterns
            .extend(matches.iter().any(|name| pending.sources.contains_key(*name)).then(|| pattern.clone()));
        names.extend(matches);
    }
    let mut selected = pending.updates.iter().filter(|update| {
        (query.packages.is_empty() || names.contains(update.name.as_str()))
            && !(query.security && update.urgency == Urgency::Other)
    });
    let with_update: BTreeSet<&str> = selected.clone().map(|update| update.name.as_str()).collect();
    let installed_row = |name: &&str| {
        let source = pending.sources.get(*name)?.clone();
        let installed = pending.versions.get(*name).cloned().unwrap_or_default();
        Some(v1::PackageUpdate { name: (*name).to_owned(), source, installed, ..v1::PackageUpdate::default() })
    };
    Ok(v1::UpdateList {
        without_update: names.difference(&with_update).filter_map(installed_row).take(MAX_PACKAGES).collect(),
        packages: selected.by_ref().take(MAX_PACKAGES).map(|update| update_row(pending, update)).collect(),
        more_packages: selected.count().try_into().unwrap_or(u32::MAX),
        matched_patterns,
        ..v1::UpdateList::default()
    })
}

pub(in crate::program) fn update_row(pending: &Pending, update: &Update) -> v1::PackageUpdate {
    let (status, units) = match &update.status {
        UpdateStatus::Pending => ("pending", Vec::new()),
        UpdateStatus::Held => ("held", Vec::new()),
        UpdateStatus::Phased => ("phased", Vec::new()),
        UpdateStatus::Blocked => ("blocked", Vec::new()),
        UpdateStatus::OldRunning(units) => ("old_running", units.iter().take(MAX_UNITS).cloned().collect()),
    };
    v1::PackageUpdate {
        name: update.name.clone(),
        source: pending.sources.get(&update.name).cloned().unwrap_or_default(),
        installed: update.installed.clone(),
        offered: update.offered.clone(),
        class: class_of(Some(&update.urgency)).to_owned(),
        status: status.to_owned(),
        units,
        offered_since: pending.first_offer_of(update).map(|seconds| prost_types::Timestamp { seconds, nanos: 0 }),
        ..v1::PackageUpdate::default()
    }
}

#[cfg(test)]
mod tests {
    use super::super::summary::tests::machine;
    use super::*;

    #[test]
    fn filters_match_source_packages_in_any_case_and_keep_what_is_unclassified() {
        let names = |packages: &[&str], security| {
            let query = v1::UpdatesQuery {
                packages: packages.iter().map(ToString::to_string).collect(),
                security,
                ..v1::UpdatesQuery::default()
            };
            let list = select(&machine(), &query).unwrap();
            let rows = list.packages.iter().map(|row| format!("{} {}", row.name, row.status));
            let rows = rows.chain(list.without_update.iter().map(|row| format!("({})", row.name)));
            format!("{}; {}", rows.collect::<Vec<_>>().join(", "), list.matched_patterns.join(" "))
        };
        assert_eq!(names(&["OpenSSL", "opnssl"], false), "libssl3 held, libssl3 old_running; OpenSSL");
        assert_eq!(names(&["bash"], false), "(bash); bash");
        assert_eq!(names(&["nginx*"], false), "nginx-common pending, (nginx); nginx*");
        assert_eq!(names(&[], true), "libssl3 held, vendor blocked, libssl3 old_running; ");
    }
}
