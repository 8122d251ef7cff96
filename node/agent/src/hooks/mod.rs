//! Runs hooks: their environment, output and exit status.

mod config_variables;
mod environment;
mod exit;
mod output;
mod pipes;
mod run;
mod status_lines;
mod stuck;
mod survivor;

pub use environment::{HookEnvironment, HookReason, StepFacts};
pub use exit::{Exit, HookEnd};
pub use output::{HookOutput, TAIL_BYTES};
pub use run::{HOOK_TOKEN, HookRun, Worker};
pub use status_lines::{STATUS_LINE_BYTES, StatusLines};
pub use survivor::wait_for_survivor;
