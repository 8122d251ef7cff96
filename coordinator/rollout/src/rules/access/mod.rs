//! Who may do what. Since feature level 4.
//!
//! The server proves that a caller holds a key, and puts that [`Proof`] into the entry. [`State::identify`] says whose key it
//! is, and [`State::authorize`] says whether that [`Identity`] may run a command. The server asks at each call. `apply` asks
//! again, because a revocation may enter the log between the two.
//!
//! [`Proof`]: crate::Proof
//! [`State::identify`]: crate::State::identify
//! [`State::authorize`]: crate::State::authorize

mod admin_only;
mod authorize;
mod identity;
mod packages;
mod pending;
mod schedules;
mod secrets;
mod store;
mod tasks;
mod upgrades;

pub(crate) use authorize::refuse_unless;
pub use identity::Identity;
pub(crate) use identity::{actor_of_holder, is_same_person};
pub use pending::PendingCaller;
