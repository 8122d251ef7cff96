//! Runs the product's programs as local processes, each with its own data folder. End-to-end tests and benchmarks use
//! it.
//!
//! - [`cluster`] starts and kills [peers](peer) and [agents](agent), and [`secure`] enrols them.
//! - [`binaries`] locates the programs, and [`run_dir`] holds their data.
//! - [`machines`] boots Debian machines with systemd.
//! - [`api`] calls the peers, and [`depot`] provides releases.
//! - [`process`], [`procfs`] and [`ports`] wrap the operating system.
//!
//! This crate deliberately depends on no product crate except the generated API and its TLS client.

#![forbid(unsafe_code)]

pub mod agent;
pub mod api;
pub mod binaries;
pub mod cgroups;
pub mod cluster;
pub mod depot;
pub mod earlier_release;
pub mod interrupt;
pub mod machines;
pub mod markup;
pub mod peer;
pub mod ports;
pub mod process;
pub mod procfs;
pub mod run_dir;
pub mod secure;
