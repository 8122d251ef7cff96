//! The encodings of feature levels 1 to 5, with conversions to and from today's types. Nothing here ever changes.
//!
//! bincode writes a struct's fields in order and without names. Levels 2 to 5 therefore stored their fields in further
//! sections of the snapshot. A peer reads these encodings for ever, and writes them while its cluster is below level 6.
//!
//! Enums and small values, such as [`crate::Stamp`], have no copy here. Make one before you change such a type.

mod commands;
mod convert;
mod policy;
mod records;
mod sections;

pub use commands::GroupPatch;
pub(crate) use commands::{group_command, group_patch, oldest_form};
pub use records::State;
pub(crate) use sections::StepNotes;
pub use sections::{Level2, Level3, Level5, Sections};
