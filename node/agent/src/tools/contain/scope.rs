//! Transient scope units.
//!
//! A scope, unlike a transient service, takes a process that the agent has started. The service therefore stays the
//! agent's child, with its limits and namespaces, and its configuration never shows in `systemctl show`.

use std::path::Path;
use std::time::Duration;

use tokio::time::timeout;
use zbus::Variant;

use super::cgroup::path_of;
use super::name::SCOPE_SUFFIX;
use crate::host::systemd::{Bus, BusError};
use crate::tools::releases::Release;

/// BOUND: a supervised service must start even if systemd hangs.
const CREATE_LIMIT: Duration = Duration::from_secs(30);
const QUESTION_LIMIT: Duration = Duration::from_secs(2);

/// Whether systemd is shutting the machine down.
pub async fn is_shutting_down() -> bool {
    timeout(QUESTION_LIMIT, Bus::default().is_shutting_down()).await.unwrap_or_default()
}

/// Moves processes into a new scope. `data` is the service's data folder.
pub(super) async fn create(name: &str, pids: Vec<u32>, release: &Release, data: &Path) -> Result<(), BusError> {
    let name = format!("{name}{SCOPE_SUFFIX}");
    let started = timeout(CREATE_LIMIT, start(&name, properties(pids, release, data))).await;
    started.map_err(std::io::Error::from)?
}

type Properties = Vec<(&'static str, Variant<'static>)>;

fn properties(pids: Vec<u32>, release: &Release, data: &Path) -> Properties {
    let settings = &release.manifest.service;
    let own = path_of(std::process::id()).unwrap_or_default();
    let own = own.iter().filter_map(|part| part.to_str()).find(|part| !part.ends_with(".slice"));
    let data = data.canonicalize().ok().and_then(|path| path.into_os_string().into_string().ok());
    vec![
        ("Description", format!("Rollcall service {}", release.ident).into()),
        ("PIDs", pids.into()),
        ("CollectMode", "inactive-or-failed".into()),
        ("TasksMax", u64::MAX.into()),
        ("KillSignal", settings.stop_signal.signal().as_raw().into()),
        ("TimeoutStopUSec", settings.stop_timeout.0.saturating_mul(1000).max(1).into()),
        // ORDER: a shutdown stops the agent, then the service, and then the network and the mounts.
        ("Before", Vec::from_iter(own.map(str::to_owned)).into()),
        ("After", vec!["basic.target", "network.target", "network-online.target", "remote-fs.target"].into()),
        ("RequiresMountsFor", Vec::from_iter(data).into()),
    ]
}

async fn start(name: &str, properties: Properties) -> Result<(), BusError> {
    let mut bus = Bus::default();
    let arguments = |properties| (name, "fail", properties, Vec::<(&str, Properties)>::new());
    // From version 253 on, systemd stops a scope when one process is killed for memory. Older versions refuse the key.
    let with_policy = [properties.clone(), vec![("OOMPolicy", "continue".into())]].concat();
    match bus.call("StartTransientUnit", &arguments(with_policy)).await {
        Err(BusError::Refused(_)) => bus.call("StartTransientUnit", &arguments(properties)).await?,
        other => other?,
    };
    loop {
        match bus.read(name).await? {
            state if state.is_active() => return Ok(()),
            state if state.job.is_none() => return Err(BusError::Refused(state.to_string())),
            _ => bus.changed().await,
        }
    }
}
