//! Executes steps. [`rollcall_steps::decide`] chooses the next action; this module performs and journals it. Each part
//! of a step has its own file.

mod cleanup;
mod clock;
mod end;
mod engine;
mod guards;
mod hooks;
mod in_place;
mod install;
mod packages;
mod prepare;
mod reboot;
mod restart;
mod settle;
mod shutdowns;
mod start;
mod startup;
mod stop;
mod swap;
mod undrain;
mod unit;
mod unit_link;

pub use engine::{Engine, EngineChannels};
pub(crate) use hooks::{NOT_YET, hook_backoff};
