//! The commands, one file each.

pub mod access;
pub mod audit;
pub mod channel;
pub mod cluster;
pub mod completions;
pub mod dashboard;
pub mod doctor;
pub mod events;
pub mod explain;
pub mod freeze;
pub mod group;
mod group_apply;
pub mod local;
pub mod man;
pub mod node;
mod node_replace;
pub mod pack;
pub mod package;
mod pages;
pub mod quarantine;
pub mod rollout;
mod rollout_start;
pub mod rollout_status;
mod rollout_verb;
pub mod snapshot;
pub mod token;
pub mod window;
