//! A webhook receiver on loopback that counts its messages.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::Result;
use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::routing::post;
use rollcall_harness::secure::output_of;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::rollcall::Rollcall;

/// A running receiver. Dropping it closes its port.
pub struct Receiver {
    message_count: Arc<AtomicUsize>,
    _server: JoinSet<std::io::Result<()>>,
}

impl Receiver {
    /// Starts a receiver and adds it to the cluster.
    pub async fn add_to(rollcall: &Rollcall) -> Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let url = format!("http://{}/messages\n", listener.local_addr()?);
        let (message_count, mut server) = (Arc::new(AtomicUsize::new(0)), JoinSet::new());
        let router = Router::new().route("/messages", post(count_message)).with_state(Arc::clone(&message_count));
        server.spawn(axum::serve(listener, router).into_future());
        let mut command = rollcall.admin()?.command();
        command.args(["notify", "add", "bench", "--out"]).arg(rollcall.run.path().join("receiver"));
        output_of(&mut command, &url).await?;
        Ok(Self { message_count, _server: server })
    }

    pub fn message_count(&self) -> usize {
        self.message_count.load(Ordering::SeqCst)
    }
}

/// Reads the whole body before it answers, so that the sender sees no broken connection.
async fn count_message(State(count): State<Arc<AtomicUsize>>, _body: Bytes) {
    count.fetch_add(1, Ordering::SeqCst);
}
