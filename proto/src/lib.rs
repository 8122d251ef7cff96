//! The public gRPC API, generated from the .proto files beside this crate, and the names of its enums as people and
//! JSON see them.
//!
//! Each program converts wire types at its boundary.

/// Package `rollcall.v1`.
pub mod v1 {
    #![allow(missing_docs, unused_qualifications, clippy::all)]
    tonic::include_proto!("rollcall.v1");
}

mod codec;
mod names;
mod step_changes;
mod unary;

pub use codec::GrowingCodec;
pub use names::ShortName;
pub use step_changes::{UnknownSteps, WatchedRollout};

/// The encoded descriptor set of the whole API, for server reflection.
pub const DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/rollcall_descriptor.bin"));

/// The request header in which a client states the largest answer that it accepts, in bytes. The default is gRPC's 4 MiB.
pub const ANSWER_LIMIT_HEADER: &str = "rollcall-max-answer-bytes";

/// The response header in which a peer with a leader tells a caller with a certificate the addresses of all peers,
/// separated by commas.
pub const PEERS_HEADER: &str = "rollcall-peers";

/// A phase for people, in a rollout of this kind. A run installs nothing, and a reload or a finalization stops nothing.
#[must_use]
pub fn phase_word<'a>(kind: &str, phase: &'a str) -> &'a str {
    match (kind, phase) {
        ("run", "installing") => "running",
        ("reload", "stopping" | "installing" | "starting") => "reloading",
        ("finalize", "draining" | "stopping" | "installing" | "starting") => "finalizing",
        _ => phase,
    }
}

/// Whether the reason of a `StepFailure` only says that a rollback or a newer rollout has cancelled the step.
#[must_use]
pub fn is_cancellation(reason: &str) -> bool {
    matches!(reason, "turned_back" | "superseded")
}
