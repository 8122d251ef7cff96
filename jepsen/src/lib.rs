//! Black-box fault injection and checking.
//!
//! This crate links only the product's generated API. It runs the product's programs as real processes, each with its
//! own data folder.
//!
//! - [`cluster`] starts, kills and restarts peers and agents.
//! - [`witness`] records hooks before they act, and [`history`] holds its records. [`disruptions`] derives from
//!   them when each member was down, and [`placement`] where it stood.
//! - [`redis`] sets up a Redis Cluster, writes to it and samples its members.
//! - [`check`] has one check per file. Each is a pure function.
//! - [`hosts`] runs peers and nodes as separate machines. [`nemesis`] injects faults, [`workload`] runs clients,
//!   [`ops`] records their operations, and [`stored`] loads a run from its folder.
//! - [`report`] prints the result as tables, and [`page`] writes it as HTML with a timeline.
//!
//! Verdicts rest on the witness, the samplers, the clients and the audit trail. The product's log lines and status only
//! time faults and help with diagnosis.

#![forbid(unsafe_code)]

pub mod availability;
pub mod check;
pub mod cli;
pub mod clock;
pub mod disruptions;
pub mod history;
pub mod hosts;
pub mod nemesis;
pub mod ops;
pub mod page;
pub mod placement;
pub mod power;
pub mod redis;
pub mod report;
pub mod sample;
pub mod screen;
pub mod store;
pub mod stored;
pub mod witness;
pub mod workload;

pub use rollcall_harness::{
    agent, api, binaries, cluster, depot, interrupt, markup, peer, ports, process, procfs, run_dir,
};
