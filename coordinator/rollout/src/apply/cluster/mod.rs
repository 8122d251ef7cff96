//! Cluster initialisation, feature levels and the registry of peers.

mod peers;
mod profile;
pub(super) mod recovery;
mod request;

use rollcall_ident::{ChannelName, ClusterId, Feature, PeerId};

use crate::apply::Transition;
use crate::legacy;
use crate::model::answer::{Cause, Rejection, Reply};
use crate::model::history::Event;
use crate::model::state::{Channel, Peer};
use crate::rules::cluster::level::first_peer_below;

/// The channel that every new cluster has.
const FIRST_CHANNEL: &str = "stable";

impl Transition<'_> {
    pub(super) fn init_cluster(&mut self, cluster_id: ClusterId) -> Result<Reply, Rejection> {
        if let Some(known) = self.state.cluster_id {
            return Err(Rejection::AlreadyInitialized(known));
        }
        self.state.cluster_id = Some(cluster_id);
        self.state.feature_level = 1;
        let stable: ChannelName = FIRST_CHANNEL.parse().expect("a well-formed name");
        self.state.channels.insert(stable.clone(), Channel::new(stable, self.revision));
        self.emit(Event::ClusterInitialized { cluster_id });
        Ok(Reply::Done)
    }

    /// Raises the feature level by one. Peers that don't know the new level can no longer take part.
    pub(super) fn raise_feature_level(&mut self, level: u32) -> Result<Reply, Rejection> {
        let current = self.state.feature_level;
        if level != current + 1 {
            return Err(Rejection::AlreadySo(Cause::AtLevel { current }.into()));
        }
        if let Some((peer, known)) = first_peer_below(self.state, level) {
            return Err(Rejection::PeerLacksLevel { peer, known: known.unwrap_or_default(), level });
        }
        self.state.feature_level = level;
        self.emit(Event::FeatureLevelRaised { level });
        self.migrate_disruptions();
        if level == Feature::OneQueue.level() {
            self.rebuild_indexes();
        }
        if level == Feature::RestrictedDownloads.level() {
            self.restrict_downloads_if_new();
        }
        if level == Feature::Concerns.level() {
            self.widen_subscriptions(current);
        }
        if level == Feature::OneTurn.level() {
            self.begin_drain_records();
            self.index_set_members();
            self.state.locks.clone().keys().for_each(|node| self.refresh_lock(*node));
            self.widen_budgets_of_tasks();
        }
        if legacy::migrate(self.state) || level == Feature::UnmatchedHosts.level() {
            self.find_hosts();
        }
        self.migrate_releases();
        Ok(Reply::Done)
    }

    #[cfg(debug_assertions)]
    pub(super) fn try_level(
        &mut self,
        level: crate::model::testing::next_release::NewLevel,
    ) -> Result<Reply, Rejection> {
        let current = self.state.feature_level;
        if current != level.0 {
            return Err(Rejection::AlreadySo(Cause::AtLevel { current }.into()));
        }
        self.emit(Event::LevelTried { level });
        Ok(Reply::Done)
    }

    /// Registers a peer. Its id is this entry's revision, so no id is used twice.
    pub(super) fn add_peer(&mut self, address: &str) -> Result<PeerId, Rejection> {
        if let Some(peer) = self.state.peers.values().find(|peer| peer.address == address) {
            return Err(Rejection::PeerAddressTaken { address: address.to_owned(), peer: peer.id });
        }
        // The first peer needed its id before there was a log. That id is always 1.
        let id = if self.state.peers.is_empty() { PeerId(1) } else { PeerId(self.revision.0) };
        self.state.peers.insert(id, Peer::new(id, address.to_owned()));
        self.emit(Event::PeerAdded { peer: id, address: address.to_owned() });
        self.find_hosts();
        Ok(id)
    }

    pub(super) fn move_peer(&mut self, id: PeerId, address: &str) -> Result<Reply, Rejection> {
        if let Some(taken) = self.state.peers.values().find(|peer| peer.address == address && peer.id != id) {
            return Err(Rejection::PeerAddressTaken { address: address.to_owned(), peer: taken.id });
        }
        let Some(peer) = self.state.peers.get_mut(&id) else { return Err(Rejection::UnknownPeer(id)) };
        if peer.address == address {
            return Err(Rejection::AlreadySo(Cause::PeerAt { peer: id, address: address.to_owned() }.into()));
        }
        peer.address = address.to_owned();
        self.emit(Event::PeerMoved { peer: id, address: address.to_owned() });
        self.find_hosts();
        Ok(Reply::Done)
    }

    pub(super) fn remove_peer(&mut self, peer: PeerId) -> Result<Reply, Rejection> {
        self.state.note_lost_peer(peer);
        if self.state.peers.remove(&peer).is_none() {
            return Err(Rejection::UnknownPeer(peer));
        }
        self.state.peer_names.remove(&peer);
        self.state.leader = self.state.leader.filter(|leader| *leader != peer);
        self.emit(Event::PeerRemoved { peer });
        self.revoke_peer(peer);
        self.find_hosts();
        Ok(Reply::Done)
    }
}
