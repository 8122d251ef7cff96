//! Runs hooks: their environment, output and exit status.

mod config_variables;
mod end;
mod environment;
mod output;
mod pipes;
mod run;
mod status_lines;
mod stuck;
mod survivor;

pub use end::HookEnd;
pub use environment::{HookEnvironment, HookReason, StepFacts, UNATTENDED};
pub use output::{HookOutput, TAIL_BYTES};
pub use run::{HOOK_TOKEN, HookRun, Worker};
pub use status_lines::{STATUS_LINE_BYTES, StatusLines};
pub use survivor::wait_for_survivor;
