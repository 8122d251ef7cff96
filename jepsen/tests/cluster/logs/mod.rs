//! `rollcall logs`, and the lines that a failed step carries.

mod failures;
mod following;
mod rights;
