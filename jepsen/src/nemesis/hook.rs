//! Makes hooks hang, leave processes behind, fill the disk or fail the health check. The sample service's hooks read
//! the requested behaviour from a file.

use std::path::PathBuf;

use anyhow::Result;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

use crate::hosts::Hosts;
use crate::nemesis::{Active, Begun, Effect, Injected};
use crate::power::ailment::Illness;

/// Each behaviour's name in that file, and its description.
const MOODS: [(&str, &str); 4] = [
    ("hang", "hooks hang until they are ended"),
    ("fork", "hooks leave processes behind"),
    ("fill", "hooks fill the disk"),
    ("sick", "the health check fails"),
];

/// Hooks that misbehave.
#[derive(Debug)]
pub struct Misbehaving {
    host: String,
    mood: &'static str,
    boot: String,
    refused_before: u64,
}

/// Makes the hooks of one node misbehave.
pub fn begin(hosts: &mut Hosts, random: &mut StdRng) -> Result<Begun> {
    let Some(host) = hosts.nodes.choose(random) else {
        return Ok(Begun::Skipped("there is no node: --workload rollout".into()));
    };
    let (name, (mood, what)) = (host.name().to_owned(), *MOODS.choose(random).unwrap_or(&MOODS[0]));
    if !host.machine.is_running() {
        return Ok(Begun::Skipped(format!("{name} has no power")));
    }
    let place = state(host).join("mood");
    if place.exists() {
        return Ok(Begun::Skipped(format!("the hooks of {name} misbehave already")));
    }
    // Remove the evidence of an earlier hook fault.
    let _ = std::fs::remove_file(seen(host));
    if let Err(error) = std::fs::write(&place, format!("{mood}\n")) {
        return Ok(Begun::Skipped(format!("can't write to the disk of {name}: {error}")));
    }
    let refused_before = host.machine.ailment().refused_count();
    if mood == "fill" {
        host.machine.ailment().set(Some(Illness::FullDisk));
    }
    let active = Active::Hook(Misbehaving { host: name.clone(), mood, boot: host.machine.boot_id(), refused_before });
    Ok(Begun::Installed(Injected { what: format!("{name}: {what}"), targets: vec![name], active }))
}

impl Misbehaving {
    /// Restores the hooks' normal behaviour.
    pub fn end(self, hosts: &mut Hosts) -> Result<Effect> {
        let host = hosts.named(&self.host)?;
        if self.mood == "fill" {
            host.machine.ailment().set(None);
        }
        if !host.machine.is_running() || host.machine.boot_id() != self.boot {
            return Ok(Effect::unseen(format!("{} lost its power meanwhile", self.host)));
        }
        // If this fails, the next reboot removes the file, which is never synced.
        let _ = std::fs::remove_file(state(host).join("mood"));
        if self.mood == "fill" {
            let refused = host.machine.ailment().refused_count() - self.refused_before;
            return Ok(Effect { is_observed: refused > 0, evidence: format!("calls refused: {refused}") });
        }
        let hooks = std::fs::read_to_string(seen(host)).unwrap_or_default();
        let hooks: Vec<&str> = hooks.lines().collect();
        let evidence = match hooks.as_slice() {
            [] => "no hook ran meanwhile".to_owned(),
            [first, ..] => format!("{} hooks, {first} first", hooks.len()),
        };
        Ok(Effect { is_observed: !hooks.is_empty(), evidence })
    }
}

/// The folder of the sample service's state and control files.
fn state(host: &crate::hosts::host::Host) -> PathBuf {
    host.machine.disk().join("state")
}

fn seen(host: &crate::hosts::host::Host) -> PathBuf {
    state(host).join("mood.seen")
}
