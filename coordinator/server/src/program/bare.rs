//! Creates a cluster of peers that run only consensus, for tests and benchmarks.

use rollcall_ident::{ClusterId, MachineId};
use tokio_util::sync::CancellationToken;

use crate::consensus::raft::{MembershipError, Origin, Peer};
use crate::duties::announce::announce;
use crate::duties::leader::level_watch;

/// Like [`Peer::init_cluster`]. Meanwhile it runs the two duties that raise the feature level.
///
/// # Errors
/// As for [`Peer::init_cluster`].
pub async fn init_bare_cluster(peer: &Peer, others: &[String], origin: Origin) -> Result<ClusterId, MembershipError> {
    let raise_level = async {
        let running = peer.running().wait_for(Option::is_some).await.map(|running| running.clone());
        if let Ok(Some(consensus)) = running {
            let machine = MachineId::Given(String::new());
            tokio::join!(
                announce(consensus.clone(), machine, None, CancellationToken::new()),
                level_watch::run(consensus)
            );
        }
        std::future::pending().await
    };
    tokio::select! {
        created = peer.init_cluster(others, origin) => created,
        never = raise_level => never,
    }
}
