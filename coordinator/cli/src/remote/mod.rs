//! Calls the peers: the client with its retries, and the reads and uploads that several commands need.

pub mod app;
pub mod client;
pub mod groups;
pub mod log_stream;
pub mod nodes;
pub mod pages;
pub mod peers;
pub mod release_arg;
pub mod releases;
pub mod rollouts;
pub mod schedules;
pub mod store;
