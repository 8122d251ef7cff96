//! Divides the process's limit on open files, so that connections never use up the files that storage needs.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// BOUND: sessions per peer. A cluster of 5 peers can host 100,000 nodes with one peer down.
pub const MAX_SESSIONS: usize = 40_000;

/// Raises the soft limit to the hard one. systemd starts services with a soft limit of 1,024.
pub fn raise_limit() {
    let maximum = getrlimit(Resource::Nofile).maximum;
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        tracing::warn!(%error, limit = limit(), "could not raise the limit on open files");
    }
}

/// The current soft limit.
pub fn limit() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// How many connections a peer holds at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileBudget {
    /// Connections to the HTTP port.
    pub http: usize,
    /// Connections to the gRPC port.
    pub grpc: usize,
    /// Agent sessions. The other gRPC connections are left for peers and operators.
    pub sessions: usize,
}

impl FileBudget {
    /// The budget of a process that may open `limit` files.
    pub fn of(limit: u64) -> Self {
        let limit = usize::try_from(limit.min(1 << 20)).expect("20 bits fit");
        let share = (limit / 16).clamp(16, 1_024);
        // Storage, the runtime and outgoing connections.
        let internal = (2 * share).max(64);
        let grpc = limit.saturating_sub(internal + share).max(share);
        Self { http: share, grpc, sessions: (grpc - share).min(MAX_SESSIONS) }
    }

    /// The files that downloads of stored releases may hold open. They take half of the internal share.
    pub fn downloads(self) -> usize {
        self.http
    }
}
