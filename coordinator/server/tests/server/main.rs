//! The coordinator's integration tests. They share one binary to save compile and link time.
#![allow(clippy::unwrap_used, reason = "a test that can't go on says where")]

mod app_support;
mod peer_admission;
mod process;
mod raft_snapshots;
mod raft_support;
mod storage_support;

mod app_audit;
mod app_doctor;
mod app_events;
mod app_inspection;
mod app_large_rollout;
mod app_logs;
mod app_old_reasons;
mod app_process;
mod app_quorum;
mod app_recover;
mod app_requests;
mod app_rollout;
mod app_rollout_verbs;
mod app_standard;
mod app_survival;
mod app_task_views;
mod app_tasks;
mod app_updates;
mod app_verbs;
mod audit_process;
mod environment_variables;
mod open_files;
mod raft_cluster;
mod raft_joint_consensus;
mod raft_messages;
mod raft_peers;
mod session_end;
mod session_old_agents;
mod session_peers;
mod session_sets;
mod storage_audit;
mod storage_crash;
mod storage_damage;
mod storage_log;
mod storage_state;
mod storage_suite;
