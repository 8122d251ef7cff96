//! End-to-end tests with real peers, agents and services. They share one binary to save link time.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

mod access;
mod access_history;
mod agent_upgrade;
mod approvals;
mod assignments;
mod balancer;
mod caller;
mod cli;
mod databases;
mod deploys;
mod disruptions;
mod downgrades;
mod error_resets;
mod facts;
mod identity;
mod kill_anything;
mod locks;
mod notifications;
mod packs;
mod page;
mod peers_disks;
mod peers_lost;
mod peers_snapshot;
mod peers_under_load;
mod peers_upgrade;
mod power_disk;
mod power_machine;
mod reboots;
mod restarts;
mod secure_clocks;
mod secure_foreign_clients;
mod secure_join;
mod secure_ports;
mod secure_restore;
mod secure_rotation;
mod stops;
mod store;
mod stored_data;
mod stuck;
mod support;
mod teams;
mod traced_cluster;
mod uploads;
mod verification;
