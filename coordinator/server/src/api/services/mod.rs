//! The public gRPC API: one service per file. Each parses its request, reads or writes through [`Api`], and converts
//! what comes back.
//!
//! # Invariants
//! - Any peer takes any request: writes are forwarded to the leader, reads are confirmed by it.
//! - Every call has a deadline: the caller's, or a default.
//! - A peer without a cluster refuses all requests except those for its status and for joining one.
//!
//! # Deliberately absent
//! Decisions. The state machine decides whether a command is allowed.

mod access;
mod agent;
mod alert;
mod assignment;
mod authority;
mod certificates;
mod channel;
mod cluster;
mod current_scans;
mod effects;
mod enrolment;
mod event;
mod event_filter;
mod event_watch;
mod group;
mod health;
mod inspection;
mod log;
mod log_subject;
mod member_log;
mod node;
mod notification;
mod package;
mod peer_removal;
mod rollout;
mod rollout_frames;
mod rollout_watch;
mod schedule;
mod schedule_risks;
mod scheduler;
mod security_status;
mod snapshot_stream;
mod store;
mod task;
mod task_patch;
mod task_plans;
mod task_selection;
mod task_versions;
mod token;
mod updates;
mod upgrade;
mod upload;
mod view;
mod window;

use std::pin::Pin;
use std::sync::Arc;

use futures::Stream;
use tokio::sync::{Mutex, Semaphore};
use tonic::Status;

use crate::api::access::Guard;
use crate::api::calls::Api;
use crate::api::view::Sources;
use crate::duties::doctor::Doctor;
use crate::duties::sessions::Sessions;

pub use health::report_health;
pub use scheduler::Scheduler;

/// The response of a streaming call.
type ResponseStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// Implements every service of the API.
///
/// For each type with an `async_trait` impl, rustc proves anew that the whole state is `Send` and `Sync`, which adds seconds
/// to each build. So does each `Self::…Stream` in a signature. The services therefore share this type, and spell their streams out.
pub struct Services {
    /// Access to the state.
    pub api: Api,
    /// The agents that are connected to this peer.
    sessions: Sessions,
    /// Counts refusals and logins, and knows who has recently called without a key.
    guard: Guard,
    doctor: Doctor,
    /// What the views have computed.
    view_sources: Arc<Sources>,
    rollout_feeds: rollout_watch::Feeds,
    uploads: Semaphore,
    upgrade_plans: Arc<Semaphore>,
    /// Held while the CA key is created or moved.
    pub changing_authority: Arc<Mutex<()>>,
}

impl Services {
    pub fn new(api: Api, sessions: Sessions, guard: Guard, doctor: Doctor) -> Self {
        let uploads = Semaphore::new(store::MAX_UPLOADS);
        Self {
            api,
            sessions,
            guard,
            view_sources: Arc::new(Sources::new(doctor.clone())),
            rollout_feeds: rollout_watch::Feeds::default(),
            doctor,
            uploads,
            upgrade_plans: Arc::new(Semaphore::new(upgrade::MAX_PLANS)),
            changing_authority: Arc::default(),
        }
    }
}
