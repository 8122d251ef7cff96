//! Answers a peer's query about the node's packages and units. It runs no hook of a release.

mod deploy_check;
mod discovery;
mod packages;

use std::sync::Arc;
use std::time::Duration;

use rollcall_proto::v1::agent_message::Kind;
use rollcall_proto::v1::{AgentMessage, Inventory, InventoryQuery};
use tokio::sync::{Mutex, mpsc};
use tokio::time::{Instant, timeout};

use self::discovery::discovery_of;
use crate::context::assignments::Assignments;
use crate::context::node::NodeContext;
use crate::duties::roster::Services;
use crate::duties::task::{Planner, TaskFolder};
use crate::host::disk::Layout;
use crate::host::task::spawn;
use crate::program::pending::Scans;
use crate::service::sites::probe_sites;

/// Runs one query at a time, because a refresh takes the package manager's lock.
#[derive(Debug, Clone)]
pub struct Inspector {
    node: Arc<NodeContext>,
    assignments: Arc<Assignments>,
    own_groups: Vec<String>,
    layout: Layout,
    turn: Arc<Mutex<()>>,
    scans: Scans,
}

impl Inspector {
    /// `own_groups` are those of the agent's config.
    #[must_use]
    pub fn new(
        node: Arc<NodeContext>,
        assignments: Arc<Assignments>,
        own_groups: Vec<String>,
        layout: Layout,
        scans: Scans,
    ) -> Self {
        Self { node, assignments, own_groups, layout, turn: Arc::default(), scans }
    }

    /// Answers in the background, so heartbeats and reports do not wait for the package manager.
    pub fn answer(&self, query: InventoryQuery, services: &Services, outgoing: mpsc::Sender<AgentMessage>) {
        let problem = services.problems.iter().find(|(group, _)| group.as_str() == query.group);
        let mut inventory = Inventory {
            number: query.number,
            managed: self.assignments.is_managed(),
            own_service: self.own_groups.contains(&query.group),
            assignment_problem: problem.map(|(_, problem)| problem.clone()).unwrap_or_default(),
            platform: rollcall_packages::platform(),
            ..Inventory::default()
        };
        let units =
            services.managed.iter().filter_map(|(group, it)| Some((it.context().unit.clone()?, group.to_string())));
        let (turn, units) = (Arc::clone(&self.turn), units.collect::<Vec<_>>());
        let service = services.managed.iter().find(|(group, _)| group.as_str() == query.group);
        let service = service.map(|(_, service)| Arc::clone(service.context()));
        let layout = self.layout.clone();
        let planner = (query.patch.is_some() || query.risks)
            .then(|| Planner::new(Arc::clone(&self.node), services.clone(), &TaskFolder::of(&layout)));
        let lister = query.updates.is_some().then(|| (self.scans.clone(), services.clone()));
        let node = Arc::clone(&self.node);
        let contexts: Vec<_> = services.managed.values().map(|service| Arc::clone(service.context())).collect();
        spawn(async move {
            let limit = query.risks_limit_ms.map(|millis| Duration::from_millis(millis.into()));
            let deadline = limit.map(|limit| Instant::now() + limit);
            let probes_sites = query.patch.is_some() || query.risks || !query.packages.is_empty();
            // ORDER: first, so that the cluster has the new status when it shows the plan.
            let probe = async {
                if probes_sites {
                    let _ = timeout(limit.unwrap_or(Duration::MAX), probe_sites(&contexts)).await;
                }
            };
            let risks = async {
                if let Some(planner) = planner.as_ref().filter(|_| query.risks && inventory.managed) {
                    packages::add_risks(&query.group, deadline, planner, &mut inventory).await;
                }
            };
            tokio::join!(probe, risks);
            if query.discover && inventory.managed {
                match discovery_of(&node).await {
                    Ok(found) => inventory.discovery = Some(found),
                    Err(problem) => inventory.problem = problem,
                }
            }
            if let Some((asked, (scans, services))) = query.updates.as_ref().zip(lister) {
                let refusal = "the node is not managed, so it reports no updates";
                let list = match inventory.managed {
                    true if query.refresh || !asked.cve.is_empty() => {
                        scans.ask_sources(asked, query.refresh, &services, &turn).await
                    }
                    true => scans.list(asked, &services).await,
                    false => Err(refusal.to_owned()),
                };
                match list {
                    Ok(list) => inventory.updates = Some(list),
                    Err(problem) => inventory.problem = rollcall_ident::mask_secrets(&problem),
                }
            }
            if let Some((asked, planner)) = query.patch.as_ref().zip(planner) {
                let _turn = turn.lock().await;
                packages::add_patch(asked, &planner, &mut inventory).await;
            }
            if let (Some(asked), Ok(group)) = (&query.deploy, query.group.parse())
                && (inventory.managed || inventory.own_service)
            {
                inventory.deploy = Some(deploy_check::check(asked, &group, service.as_deref(), &layout).await);
                if let Some(service) = service.clone() {
                    inventory.warnings = deploy_check::warnings(service).await;
                }
            }
            if (inventory.managed || inventory.own_service) && !(query.packages.is_empty() && query.units.is_empty()) {
                let _turn = turn.lock().await;
                packages::add_packages(&query, service.as_deref(), &mut inventory).await;
            }
            for found in &mut inventory.units {
                let managed = units.iter().find(|(unit, _)| unit.as_str() == found.name);
                found.group = managed.map(|(_, group)| group.clone()).unwrap_or_default();
            }
            // The session may have ended.
            let _ = outgoing.send(AgentMessage { kind: Some(Kind::Inventory(inventory)) }).await;
        });
    }
}
