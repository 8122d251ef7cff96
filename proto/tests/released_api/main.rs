//! The public items of each release of the crates under `proto/` keep working.
//!
//! The compiler makes the check: this program does not build if a recorded fact no longer holds. `proto/README.md` says what to
//! do then.

mod client;
#[macro_use]
mod facts;
mod record;

// The record leaves out `pub use bincode::*`.
#[expect(unused_imports)]
use rollcall_codec::{config, de, decode_from_slice, enc, encode_to_vec, error};
