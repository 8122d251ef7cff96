//! Authenticates callers and refuses them by path, before a request's body is read.
//!
//! # Invariants
//! - A path without a row in the table is refused.
//! - Each call looks its key up in the state. Nothing about roles is cached on a connection.
//! - A key is refused as unknown only after a linearizable read, because this peer may be behind.
//! - The connections and streams of a caller end when its key is revoked or expires.
//!
//! # Deliberately absent
//! Limits to groups, and the two-person rule. Each write carries its proof into the log, and `apply` decides.

mod call_slots;
mod credential;
mod guard;
mod layer;
mod metrics;
mod recent_calls;
mod revocation;
mod table;

pub use guard::{Guard, Permission, refuse};
pub use layer::{FromHttpPage, GuardedRoutes, MAX_UNAUTHENTICATED_BYTES};
pub use recent_calls::{CallerKind, keyless_callers};
pub use table::{Audience, http_rule};
