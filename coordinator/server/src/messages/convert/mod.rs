//! Converts between the `rollcall.v1` wire types and the state machine's types.
//!
//! # Invariants
//! - Requests are destructured field by field, so none is overlooked. Each is parsed, or refused by name.
//! - Past this module, names, idents and ids are typed values, never plain strings.

pub mod access;
mod advice;
mod agent;
mod answer_limit;
mod assignment;
mod channel;
mod cluster;
mod concern;
mod deployment;
mod effect;
mod event;
mod explain;
mod facts;
mod fewer_guards;
mod field_names;
mod group;
mod job;
mod lock;
mod moment;
mod node;
mod package;
mod page;
mod patch;
mod policy;
mod preview;
pub mod profile;
mod quarantine;
pub mod receiver;
mod rollback;
mod rollout;
pub mod scan;
pub mod schedule;
mod secrets;
mod started;
mod status;
pub mod store;
mod task;
mod task_session;
mod token;
mod updates;
mod upgrade;
mod window;

pub use crate::messages::field::{FieldError, endpoint, optional, required};
pub use advice::advice_list;
pub use agent::{greeting, node_report, orders};
pub use answer_limit::AnswerLimit;
pub use assignment::{assignment_patch, check_inventory_query, selector};
pub use channel::{channel, follower};
pub use cluster::{peer, quorum_margin};
pub use concern::concern;
pub use deployment::deployments;
pub use effect::effects;
pub use event::{audit_head, audit_record, event, kind as event_kind};
pub use explain::explanations;
pub use facts::package_plan;
pub use fewer_guards::warning_of_fewer_guards;
pub use group::{group, group_patch, with_defaults};
pub use job::parse_job;
pub use lock::locks;
pub use moment::{moment, timestamp, wall_time};
pub use node::{member, node, phase, redundancy};
pub use package::group_releases;
pub use page::{page, page_size, page_token};
pub use patch::{guards, parse_accepted, parse_package_names, parse_plan, parse_sets, patch_query, rollback_query};
pub use policy::policy;
pub use preview::preview;
pub use quarantine::{quarantined, suspects};
pub use rollback::rollback_preview;
pub use rollout::{reason as wait_reason, rollout_head, rollout_notes, rollout_or_task, step, unchanged_nodes};
pub use secrets::{masked_reason, readable_run, reveal_command, reveal_config, reveal_job};
pub use started::{started_rollout, started_task};
pub use status::{
    compacted, for_people, not_changed, not_exported, not_found, not_initialized, not_proposed, not_read, problem,
    refused, retry_later, unknown_outcome,
};
pub use task::{add_script, notes_of_task, task, task_head, task_step};
pub use token::tokens;
pub use updates::{last_patch, pending, readable_by_all};
pub use upgrade::{refused_by_planner, upgrade, upgrade_intent};
pub use window::{freeze, group_windows, window};
