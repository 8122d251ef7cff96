//! Makes the Redis servers save their running configuration, so that a temporary change outlives a restart.

use anyhow::Result;

use crate::hosts::Hosts;
use crate::nemesis::{Active, Begun, Effect, Injected};
use crate::redis::live::ask;

/// Sends `CONFIG REWRITE` to each server that answers.
pub async fn begin(hosts: &mut Hosts) -> Result<Begun> {
    let mut targets = Vec::new();
    for member in hosts.redis()?.members() {
        let is_running = hosts.named(&member.name)?.machine.is_running();
        if is_running && ask::<String>(member.address, &["CONFIG", "REWRITE"]).await.is_ok() {
            targets.push(member.name);
        }
    }
    if targets.is_empty() {
        return Ok(Begun::Skipped("no server has rewritten its file".into()));
    }
    let active = Active::Done(Effect::seen(format!("{} servers answered OK", targets.len())));
    Ok(Begun::Installed(Injected { what: "CONFIG REWRITE".into(), targets, active }))
}
