//! The replicated log: its files, the keys of the peers, and Raft.

pub mod cluster_clock;
pub mod proposals;
pub mod raft;
pub mod serving;
pub mod storage;
pub mod tls;
