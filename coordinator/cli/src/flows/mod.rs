//! Procedures that several commands share, such as a question, a watch or the start of a rollout.

pub mod binaries;
pub mod effects;
pub mod guided;
pub mod halted_schedules;
pub mod live;
pub mod local_peer;
pub mod similar_channel;
