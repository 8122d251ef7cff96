//! Upgrades one program at a time to a simulated next release. Its peers support one more feature level, and its agent
//! is a separate executable file. There are no downgrades, so the level rises once all peers are upgraded.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

use crate::hosts::Hosts;
use crate::nemesis::{Active, Begun, Effect, Injected};

/// BOUND: the wait for the new program to start.
const STARTS_WITHIN: Duration = Duration::from_secs(10);

/// A program that was replaced.
#[derive(Debug)]
pub struct Upgraded {
    host: String,
    to: PathBuf,
}

/// Upgrades one program that still runs the old release.
pub async fn begin(hosts: &mut Hosts, random: &mut StdRng) -> Result<Begun> {
    let next = hosts.next_release.clone();
    let of = |is_peer: bool| if is_peer { next.coordinator.clone() } else { next.node.clone() };
    let old: Vec<String> =
        hosts.all().filter(|host| host.program() != of(host.is_peer())).map(|host| host.name().to_owned()).collect();
    let Some(name) = old.choose(random).cloned() else {
        return Ok(Begun::Skipped("all programs are already upgraded".into()));
    };
    let host = hosts.named_mut(&name)?;
    let process = match host.living() {
        Ok(process) => process,
        Err(why) => return Ok(Begun::Skipped(why)),
    };
    let to = of(host.is_peer());
    host.hold()?;
    host.end(process).await?;
    host.replace_program(&to)?;
    host.release()?;
    if !hosts.named(&name)?.is_peer() {
        hosts.witness.killed(&name, "agent")?;
    }
    let active = Active::Upgrade(Upgraded { host: name.clone(), to });
    Ok(Begun::Installed(Injected { what: format!("{name} is upgraded"), targets: vec![name], active }))
}

impl Upgraded {
    /// There is nothing to undo. The evidence is the executable that the process runs.
    pub async fn end(self, hosts: &mut Hosts) -> Result<Effect> {
        let host = hosts.named(&self.host)?;
        let deadline = tokio::time::Instant::now() + STARTS_WITHIN;
        // Another fault may have killed the program or cut its power.
        while host.process().is_none() && tokio::time::Instant::now() < deadline {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        let exe = host.process().and_then(|process| std::fs::read_link(format!("/proc/{process}/exe")).ok());
        let Some(exe) = exe else { return Ok(Effect::unseen("it doesn't run")) };
        let folder = exe.parent().and_then(|folder| folder.file_name()).unwrap_or_default().display().to_string();
        Ok(Effect { is_observed: exe == self.to, evidence: format!("its process runs the file in {folder}") })
    }
}
