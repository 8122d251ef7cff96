//! Membership faults: a running peer is removed, or a peer loses its disk. It then rejoins with an empty disk and a new
//! id.

use std::time::Duration;

use anyhow::Result;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

use crate::hosts::host::Host;
use crate::hosts::layout::await_listening;
use crate::hosts::{Hosts, care};
use crate::nemesis::{Active, Begun, Effect, Injected};

/// BOUND: attempts at a membership change. An election may happen between them.
const TRIES: usize = 6;

/// A peer that was removed or wiped.
#[derive(Debug)]
pub struct Gone {
    host: String,
    peer_id: u64,
}

/// Removes a peer or wipes its disk.
pub async fn begin(hosts: &mut Hosts, random: &mut StdRng) -> Result<Begun> {
    let loses_disk = random.random_bool(0.5);
    if let Some(why) = hosts.cannot_spare_a_peer() {
        return Ok(Begun::Skipped(why));
    }
    let Some(host) = hosts.peers.choose(random) else { return Ok(Begun::Skipped("there is no peer".into())) };
    let name = host.name().to_owned();
    let Some(peer_id) = hosts.peer_id_of(&name) else {
        return Ok(Begun::Skipped(format!("the id of {name} is unknown")));
    };
    let active = Active::Member(Gone { host: name.clone(), peer_id });
    if loses_disk {
        let host = hosts.named(&name)?;
        host.hold()?;
        if let Some(process) = host.process() {
            host.kill(process).await?;
        }
        wipe(host)?;
        host.release()?;
        hosts.to_rebuild.push((name.clone(), peer_id));
        let what = format!("{name} (peer {peer_id}) comes back with an empty disk");
        return Ok(Begun::Installed(Injected { what, targets: vec![name], active }));
    }
    let removed = care::remove_peer(hosts.door()?, peer_id).await;
    // Even if the outcome is unknown, the rebuild completes the removal.
    hosts.to_rebuild.push((name.clone(), peer_id));
    match removed {
        Ok(_) => {
            let what = format!("{name} (peer {peer_id}) is removed and keeps running");
            Ok(Begun::Installed(Injected { what, targets: vec![name], active }))
        }
        Err(status) if status.code() == tonic::Code::FailedPrecondition => {
            hosts.to_rebuild.pop();
            Ok(Begun::Skipped(format!("refused: {}", status.message())))
        }
        Err(status) => {
            let what = format!("removing {name} (peer {peer_id}): {}", status.message());
            Ok(Begun::Installed(Injected { what, targets: vec![name], active }))
        }
    }
}

impl Gone {
    /// Adds the host again as a new peer.
    pub async fn end(self, hosts: &mut Hosts) -> Result<Effect> {
        let said = rebuild_all(hosts).await?;
        let now = hosts.peer_id_of(&self.host);
        let is_new = hosts.to_rebuild.iter().all(|(name, _)| *name != self.host);
        let evidence = format!("it was peer {}; {said}; now {now:?}", self.peer_id);
        Ok(if is_new { Effect::seen(evidence) } else { Effect::unseen(evidence) })
    }
}

/// Removes, wipes and adds each peer in `to_rebuild`. Failures are retried before the next fault and at the end of the
/// run.
pub async fn rebuild_all(hosts: &mut Hosts) -> Result<String> {
    rebuild_within(hosts, TRIES).await
}

/// Like [`rebuild_all`], with `tries` attempts per peer.
pub async fn rebuild_within(hosts: &mut Hosts, tries: usize) -> Result<String> {
    let mut said = Vec::new();
    for (name, peer_id) in std::mem::take(&mut hosts.to_rebuild) {
        match rebuild(hosts, &name, peer_id, tries).await? {
            Ok(new_id) => said.push(format!("{name} is peer {new_id} instead of {peer_id}")),
            Err(why) => {
                said.push(format!("{name} isn't rebuilt yet: {why}"));
                hosts.to_rebuild.push((name, peer_id));
            }
        }
    }
    Ok(said.join("; "))
}

async fn rebuild(hosts: &mut Hosts, name: &str, peer_id: u64, tries: usize) -> Result<Result<u64, String>> {
    if hosts.named(name)?.machine.ailment().is_failing() {
        return Ok(Err("its disk is failing".into()));
    }
    if hosts.cut_links.iter().any(|(_, host)| host == name) {
        return Ok(Err("its link is cut".into()));
    }
    // The change needs the other peers.
    if let Some(why) = hosts.peers.iter().filter(|peer| peer.name() != name).find_map(|peer| peer.living().err()) {
        return Ok(Err(why));
    }
    let mut latest = "no attempt was made".to_owned();
    for _ in 0..tries {
        let door = match hosts.doors.iter().find(|door| hosts.leader().is_some_and(|leader| leader.name() == door.name))
        {
            Some(door) if door.name != name => door.clone(),
            _ => match hosts.doors.iter().find(|door| door.name != name) {
                Some(door) => door.clone(),
                None => return Ok(Err("it is the only peer".into())),
            },
        };
        match join_afresh(hosts, name, Some(peer_id), &door).await? {
            Ok(new_id) => return Ok(Ok(new_id)),
            Err(why) => latest = why,
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    Ok(Err(latest))
}

/// Adds a host with an empty disk, after removing the peer that it was or that an earlier attempt has left.
pub(super) async fn join_afresh(
    hosts: &mut Hosts,
    name: &str,
    former_id: Option<u64>,
    door: &crate::hosts::door::Door,
) -> Result<Result<u64, String>> {
    let host = hosts.named(name)?;
    let status = match care::status(door, false).await {
        Ok(status) => status,
        Err(status) => return Ok(Err(status.message().to_owned())),
    };
    let known = status.peers.iter().find(|peer| peer.address == host.grpc());
    // An interrupted `join` does not continue by itself, so a secure cluster starts again.
    if let Some(known) =
        known.filter(|known| Some(known.peer_id) != former_id && (known.voter || hosts.admin.is_none()))
    {
        // An earlier attempt added the peer, but the response was lost.
        return Ok(if known.voter { Ok(known.peer_id) } else { Err("it doesn't vote yet".into()) });
    }
    if let Some(known) = known
        && let Err(status) = care::remove_peer(door, known.peer_id).await
        && status.code() != tonic::Code::NotFound
    {
        return Ok(Err(status.message().to_owned()));
    }
    host.hold()?;
    if let Some(process) = host.process() {
        host.kill(process).await?;
    }
    wipe(host)?;
    // Upgraded peers may have raised the feature level, which a new peer must support.
    let next = hosts.next_release.coordinator.clone();
    if hosts.peers.iter().any(|peer| peer.program() == next) {
        hosts.named_mut(name)?.replace_program(&next)?;
    }
    let host = hosts.named(name)?;
    host.release()?;
    await_listening(host).await?;
    let added = match &hosts.admin {
        Some(admin) => admin.join_peer(host, door).await.map_err(|error| format!("{error:#}")),
        None => care::add_peer(door, host.grpc()).await.map_err(|status| status.message().to_owned()),
    };
    // The status omits a peer whose `join` ended before it became a learner. Only the refusal names it.
    if let Some(enrolled) = added.as_ref().err().and_then(|refusal| peer_to_remove(refusal))
        && let Err(status) = care::remove_peer(door, enrolled).await
    {
        return Ok(Err(status.message().to_owned()));
    }
    Ok(added)
}

/// The peer that a refusal tells the operator to remove.
pub fn peer_to_remove(refusal: &str) -> Option<u64> {
    refusal.split_once("`rollcall cluster remove-peer ")?.1.split_once('`')?.0.parse().ok()
}

/// Simulates a new, healthy disk by emptying the data folder.
fn wipe(host: &Host) -> Result<()> {
    host.machine.ailment().set(None);
    std::fs::remove_dir_all(host.data())?;
    std::fs::create_dir(host.data())?;
    if host.bit_flip_marker().exists() {
        std::fs::remove_file(host.bit_flip_marker())?;
    }
    let folder = std::fs::File::open(host.data())?;
    Ok(folder.sync_all()?)
}
