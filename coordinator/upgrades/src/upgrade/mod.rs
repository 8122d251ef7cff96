//! The decisions of `upgrade`, in their order:
//!
//! 1. [`Group::survey`] says whose inventories count.
//! 2. [`Choice::make`] chooses the versions, and says whether the group is up to date.
//! 3. [`Hops::check`] refuses a version that can't follow the installed one.
//! 4. [`History::check`] refuses what a timer must not decide.

mod choice;
mod group;
mod history;
mod hops;
mod offers;
mod order;
mod versions;

pub use choice::{Choice, Move, Request, Wish};
pub use group::{Group, Machine, Member, Survey};
pub use history::{Fate, History, Proven, Record, Source, Status};
pub use hops::{Hop, Hops, Next};
pub use order::Followed;
