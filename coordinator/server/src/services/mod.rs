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
mod api;
mod assignment;
mod certificates;
mod channel;
mod cluster;
mod cluster_clock;
mod enrolment;
mod event;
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
mod rollout_watch;
mod security_status;
mod serving;
mod snapshot_stream;
mod store;
mod task;
mod task_plans;
mod task_selection;
mod task_versions;
mod token;
mod upload;
mod view;
mod window;

use std::pin::Pin;

use futures::Stream;
use tonic::Status;

pub use access::AccessControl;
pub use agent::Agents;
pub use alert::Alerts;
pub use api::{Api, Caller, MAX_ANSWER_BYTES, MAX_REQUEST_BYTES, find_node};
pub use assignment::Assignments;
pub use channel::Channels;
pub use cluster::Clusters;
pub use cluster_clock::ClusterClock;
pub use enrolment::Enrolments;
pub use event::Events;
pub use group::Groups;
pub use health::report_health;
pub use log::Logs;
pub use node::Nodes;
pub use notification::Notifications;
pub use package::Packages;
pub use rollout::Rollouts;
pub use serving::serves;
pub use store::Stores;
pub use task::Tasks;
pub use token::Tokens;
pub use view::Views;
pub use window::Windows;

/// The response of a streaming call.
type ResponseStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;
