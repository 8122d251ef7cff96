//! Answers a peer's query about the node's packages and units. It runs the built-in `query.sh`, and no hook.

mod deploy_check;

use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use rollcall_proto::v1::agent_message::Kind;
use rollcall_proto::v1::{AgentMessage, FoundUnit, InstalledPackage, Inventory, InventoryQuery};
use tokio::process::Command;
use tokio::sync::{Mutex, mpsc};

use crate::assignments::Assignments;
use crate::disk::Layout;
use crate::service::Services;

const SCRIPT: &str = include_str!("query.sh");

/// BOUND: the time for a query, without and with a refresh. The peer waits a little longer.
const QUERY_LIMIT: Duration = Duration::from_secs(60);
const REFRESH_LIMIT: Duration = Duration::from_secs(300);

/// BOUND: the lines of an answer and the length of each, so that it fits into one message.
const MAX_LINES: usize = 1_000;
const MAX_LINE_CHARS: usize = 500;

/// Runs one query at a time, because a refresh takes the package manager's lock.
#[derive(Debug, Clone)]
pub struct Inspector {
    assignments: Arc<Assignments>,
    own_groups: Vec<String>,
    layout: Layout,
    turn: Arc<Mutex<()>>,
}

impl Inspector {
    /// `own_groups` are those of the agent's config.
    #[must_use]
    pub fn new(assignments: Arc<Assignments>, own_groups: Vec<String>, layout: Layout) -> Self {
        Self { assignments, own_groups, layout, turn: Arc::default() }
    }

    /// Answers in the background, so heartbeats and reports do not wait for the package manager.
    pub fn answer(&self, query: InventoryQuery, services: &Services, outgoing: mpsc::Sender<AgentMessage>) {
        let problem = services.problems.iter().find(|(group, _)| group.as_str() == query.group);
        let mut inventory = Inventory {
            number: query.number,
            managed: self.assignments.is_managed(),
            own_service: self.own_groups.contains(&query.group),
            assignment_problem: problem.map(|(_, problem)| problem.clone()).unwrap_or_default(),
            ..Inventory::default()
        };
        let units =
            services.managed.iter().filter_map(|(group, it)| Some((it.context().unit.clone()?, group.to_string())));
        let (turn, units) = (Arc::clone(&self.turn), units.collect::<Vec<_>>());
        let service = services.managed.iter().find(|(group, _)| group.as_str() == query.group);
        let service = service.map(|(_, service)| Arc::clone(service.context()));
        let layout = self.layout.clone();
        tokio::spawn(async move {
            if let (Some(asked), Ok(group)) = (&query.deploy, query.group.parse())
                && (inventory.managed || inventory.own_service)
            {
                inventory.deploy = Some(deploy_check::check(asked, &group, service.as_deref(), &layout).await);
                if let Some(service) = service {
                    inventory.warnings = deploy_check::warnings(service).await;
                }
            }
            if (inventory.managed || inventory.own_service) && !query.packages.is_empty() {
                match run(&query, &turn).await {
                    Ok(output) => parse(&output, &mut inventory),
                    Err(problem) => inventory.problem = problem.chars().take(MAX_LINE_CHARS).collect(),
                }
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

async fn run(query: &InventoryQuery, turn: &Mutex<()>) -> Result<String, String> {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", SCRIPT, "query"]).args(query.refresh.then_some("--refresh"));
    command.args(query.units.iter().flat_map(|unit| ["--unit", unit])).arg("--").args(&query.packages);
    command.stdin(Stdio::null()).kill_on_drop(true);
    let limit = if query.refresh { REFRESH_LIMIT } else { QUERY_LIMIT };
    let output = tokio::time::timeout(limit, async {
        let _turn = turn.lock().await;
        command.output().await
    });
    let output =
        output.await.map_err(|_| format!("its package manager did not answer within {} s", limit.as_secs()))?;
    let output = output.map_err(|error| format!("can't run sh: {error}"))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    Err(errors.lines().next_back().map_or_else(|| format!("the query ended with {}", output.status), str::to_owned))
}

fn parse(output: &str, inventory: &mut Inventory) {
    let mut available_count = 0;
    let manager = output.lines().find_map(|line| line.strip_prefix("manager\t")).unwrap_or_default();
    for line in output.lines() {
        // Repositories can hold any number of old versions.
        available_count += usize::from(line.starts_with("available\t"));
        if line.starts_with("available\t") && available_count > MAX_LINES {
            continue;
        }
        let line: String = line.chars().take(MAX_LINE_CHARS).collect();
        match line.split('\t').collect::<Vec<_>>()[..] {
            ["package", name, version] => inventory.packages.push(InstalledPackage {
                name: name.to_owned(),
                version: version.to_owned(),
                manager: manager.to_owned(),
                ..InstalledPackage::default()
            }),
            [kind @ ("offered" | "available"), name, version] => {
                let Some(package) = inventory.packages.iter_mut().find(|it| it.name == name) else { continue };
                if kind == "offered" { &mut package.offered } else { &mut package.available }.push(version.to_owned());
            }
            ["epoch", name, version, epoch] => {
                let package = inventory.packages.iter_mut().find(|it| it.name == name && it.epochs.len() < MAX_LINES);
                if let (Some(package), Ok(epoch)) = (package, epoch.parse()) {
                    package.epochs.entry(version.to_owned()).or_insert(epoch);
                }
            }
            ["unit", name, state] => {
                inventory.units.push(FoundUnit { name: name.to_owned(), state: state.to_owned(), group: String::new() })
            }
            ["warning", text] => inventory.warnings.push(text.to_owned()),
            _ => {}
        }
    }
    inventory.packages.truncate(MAX_LINES);
    inventory.units.truncate(MAX_LINES);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_belong_to_their_package_and_unknown_lines_are_ignored() {
        let output = "manager\tapt\npackage\ta\t1\npackage\tb\t5\noffered\ta\t3\noffered\ta\t2\navailable\tb\t4\n\
                      offered\tc\t9\nepoch\tb\t5\t2\nunit\ta.service\tactive\nwarning\tone mirror is down\nnoise\n";
        let mut inventory = Inventory::default();
        parse(output, &mut inventory);
        let packages = inventory
            .packages
            .iter()
            .map(|it| format!("{} {} {:?} {:?}", it.name, it.version, it.offered, it.available));
        assert_eq!(packages.collect::<Vec<_>>(), [r#"a 1 ["3", "2"] []"#, r#"b 5 [] ["4"]"#]);
        assert_eq!(
            inventory.units,
            [FoundUnit { name: "a.service".into(), state: "active".into(), group: String::new() }]
        );
        assert_eq!((inventory.packages[1].manager.as_str(), inventory.packages[1].epochs["5"]), ("apt", 2));
        assert_eq!(inventory.warnings, ["one mirror is down"]);
    }
}
