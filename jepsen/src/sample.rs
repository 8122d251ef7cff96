//! A small shell service without dependencies, for tests of Rollcall itself.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use tokio::task::JoinHandle;

use crate::agent::{AgentConfig, ServiceConfig};
use crate::availability::{Look, SharedAvailability};
use crate::clock::Clock;
use crate::depot::Depot;
use crate::procfs;
use crate::witness::Witness;

/// The group it belongs to.
pub const GROUP: &str = "sample.default";

/// Its package.
pub const PACKAGE: &str = "acme/sample";

/// The group of the second service on the machines of a Jepsen run. It has the same hooks.
pub const DB_GROUP: &str = "db.default";

/// The package of that service.
pub const DB_PACKAGE: &str = "acme/db";

/// The sampling interval.
const EVERY: Duration = Duration::from_millis(10);

/// The root of the repository.
fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// The version of releases whose install fails on the third node.
const BROKEN: &str = "1.0-broken";

/// Short timeouts, so that a hanging service or hook is killed within seconds.
const MANIFEST: &str = r#"
[service]
stop_timeout = "3s"

[hooks.pre-stop]
timeout = "8s"

[hooks.post-stop]
timeout = "8s"

[hooks.install]
timeout = "8s"

[hooks.undrain]
timeout = "8s"
"#;

/// Adds a numbered release to a depot and returns its ident.
pub fn add_release(depot: &Depot, number: usize) -> Result<String> {
    add(depot, PACKAGE, "1.0", number, &[])
}

/// Adds a release whose health check is slow and reports to the witness.
pub fn add_soak_release(depot: &Depot, number: usize) -> Result<String> {
    add(depot, PACKAGE, "1.0", number, &["soak"])
}

/// Like [`add_soak_release`], but the install fails on the third node.
pub fn add_broken_release(depot: &Depot, number: usize) -> Result<String> {
    add(depot, PACKAGE, BROKEN, number, &["soak", "broken"])
}

/// Adds the only release of the second service.
pub fn add_db_release(depot: &Depot) -> Result<String> {
    add(depot, DB_PACKAGE, "1.0", 1, &["soak"])
}

/// The command line of `packages/machine/maintain` for the machine whose files are in `folder`, without its action.
pub fn maintain_command(folder: &Path, witness: &Witness) -> Vec<String> {
    let script = repository().join("jepsen/packages/machine/maintain");
    vec![script.display().to_string(), folder.display().to_string(), witness.address().to_owned()]
}

/// Whether a release comes from [`add_broken_release`].
pub fn is_broken(ident: &str) -> bool {
    ident.split('/').any(|part| part == BROKEN)
}

fn add(depot: &Depot, package: &str, version: &str, number: usize, more: &[&str]) -> Result<String> {
    let ident = format!("{package}/{version}/202601010{number:05}");
    let packages = repository().join("jepsen/packages");
    let mut layers = vec![repository().join("scripts/demo.d/witness"), packages.join("sample")];
    layers.extend(more.iter().map(|layer| packages.join(layer)));
    let layers: Vec<&Path> = layers.iter().map(PathBuf::as_path).collect();
    depot.add(&ident, &layers, MANIFEST)?;
    Ok(ident)
}

/// The configuration of an agent that runs the service. The service writes its status into the folder `state`.
pub fn agent_config(name: &str, endpoints: &[String], depot: &Depot, witness: &Witness, state: &Path) -> AgentConfig {
    let config = BTreeMap::from([
        ("state".to_owned(), toml::Value::String(state.display().to_string())),
        ("witness".to_owned(), toml::Value::String(witness.address().to_owned())),
    ]);
    let service = ServiceConfig {
        group: GROUP.to_owned(),
        source: depot.source(),
        health_check_interval: "500ms".to_owned(),
        config,
    };
    AgentConfig {
        http: None,
        hosts_peer: None,
        machine_id: None,
        managed: false,
        name: name.to_owned(),
        endpoints: endpoints.to_vec(),
        data_dir: PathBuf::new(),
        reboot_command: Vec::new(),
        labels: BTreeMap::new(),
        download: BTreeMap::new(),
        service: vec![service],
    }
}

/// Adds the second service to a config from [`agent_config`]. While the folder `site` says that another node is down,
/// the first service warns and the second fails.
pub fn add_db_service(agent: &mut AgentConfig, site: &Path) {
    let mut db = ServiceConfig { group: DB_GROUP.to_owned(), ..agent.service[0].clone() };
    db.config.insert("up".to_owned(), "db-up".into());
    agent.service.push(db);
    for (service, exit_code) in agent.service.iter_mut().zip([1, 2]) {
        service.config.insert("site".to_owned(), site.display().to_string().into());
        service.config.insert("exit_without_neighbour".to_owned(), exit_code.into());
    }
}

/// Gives a config from [`agent_config`] its labels. The service reports the sets that the folder `site` names for it.
pub fn place(agent: &mut AgentConfig, site: &Path, labels: BTreeMap<String, String>) {
    agent.labels = labels;
    agent.service[0].config.insert("site".to_owned(), site.display().to_string().into());
}

/// Tells the service on `node` which replica sets it is in.
pub fn write_sets(site: &Path, node: &str, sets: &BTreeSet<String>) -> Result<()> {
    let new = site.join(format!("{node}.sets.new"));
    std::fs::write(&new, serde_json::to_string(sets)? + "\n")?;
    Ok(std::fs::rename(new, site.join(format!("{node}.sets")))?)
}

/// Makes the health checks of all nodes exit with this code, although the service serves. 0 ends that.
pub fn write_degraded(site: &Path, exit_code: u8) -> Result<()> {
    let new = site.join("degraded.new");
    std::fs::write(&new, format!("{exit_code}\n"))?;
    Ok(std::fs::rename(new, site.join("degraded"))?)
}

/// Running samplers. Dropping it stops them.
#[derive(Debug)]
pub struct Samplers {
    tasks: Vec<JoinHandle<()>>,
}

impl Samplers {
    /// Starts sampling the members, each given by name and state folder.
    pub fn start(members: &[(String, PathBuf)], seen: &SharedAvailability, clock: Clock) -> Self {
        let watch = |(name, state): &(String, PathBuf)| {
            let (name, state, seen) = (name.clone(), state.clone(), seen.clone());
            tokio::spawn(async move {
                let mut ticks = tokio::time::interval(EVERY);
                loop {
                    ticks.tick().await;
                    seen.add(clock.now(), &name, look_at(&state));
                }
            })
        };
        Self { tasks: members.iter().map(watch).collect() }
    }
}

impl Drop for Samplers {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

/// A member is healthy if the process named in its `up` file is alive.
fn look_at(state: &Path) -> Look {
    let text = std::fs::read_to_string(state.join("up")).unwrap_or_default();
    let mut words = text.split_whitespace();
    let pid = words.next().and_then(|word| word.parse().ok());
    let release = words.next().and_then(|ident| ident.rsplit('/').next()).map(str::to_owned);
    let alive = pid.is_some_and(procfs::is_alive);
    Look { ailment: (!alive).then(|| "not up".to_owned()), primary: None, release, pid }
}
