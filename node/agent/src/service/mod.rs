//! One service on the node: its process, health, releases and steps.
//!
//! A health report takes this path: `sample` runs the check, `health` applies the thresholds, `status` puts each change
//! into the outbox, and the session sends it to a peer. Orders come back through the [`Sequencer`].

mod adoption;
mod configs;
mod context;
mod download_reports;
mod fresh_check;
mod health;
mod post_run;
mod prefetch;
mod preflight;
mod release_use;
mod restart;
mod roster;
mod sample;
mod sequencer;
mod status;
mod task;
mod unit_link;

pub use adoption::{ReleaseToAdopt, is_placeholder, placeholder};
pub use configs::Configs;
pub use context::{FenceFloor, NodeContext, ServiceContext, new_token};
pub use fresh_check::FreshChecks;
pub use health::{HealthSettings, HealthView, SamplingMode};
pub use prefetch::{Fetched, fetch, report_readiness};
pub use preflight::{Readiness, run_preflight};
pub use rollcall_steps::{Health, ServiceStatus};
pub use roster::{Roster, Services};
pub use sequencer::Sequencer;
pub use status::STILL_DRAINED;
pub use task::{Service, ServiceError, keep_up, wait_for_first_samples};
pub use unit_link::UnitLink;
