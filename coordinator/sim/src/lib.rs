//! Deterministic simulation of the whole system from one seed.
//!
//! Peers run the real services, sessions, leader tasks, consensus and storage of `rollcall-coordinator` on a simulated
//! network, disk and clock. Nodes are modelled machines that run the agent's real rules and use the real session API.
//! An operator issues random commands. The seed determines everything, so every failure can be reproduced.
//!
//! # Deliberately absent
//! Product logic. This crate only injects faults and checks the results.

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a test that can't go on panics"))]

pub mod access;
pub mod alertmanager;
pub mod alerts;
pub mod call;
pub mod campaign;
pub mod changes;
pub mod clock;
pub mod disk;
mod faults;
pub mod groups;
pub mod growth;
pub mod in_place;
pub mod judge;
pub mod machines;
pub mod network;
pub mod nights;
pub mod node;
mod observer;
pub mod operator;
pub mod panics;
pub mod peer;
pub mod placement;
pub mod planted;
pub mod prometheus;
mod requests;
mod restore;
mod rollbacks;
pub mod run;
pub mod schedule;
pub mod setup;
pub mod shrink;
pub mod tasks;
pub mod trace;
pub mod unattended;
pub mod upgrades;
