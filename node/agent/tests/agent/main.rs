//! Tests of the real agent with real hooks, against a scripted coordinator.

#![allow(clippy::unwrap_used)]

mod adoption;
mod bad_input;
mod configs;
mod containment;
mod crashes;
mod digests;
mod downloads;
mod fresh_check;
mod health;
mod hook_limits;
mod housekeeping;
mod like_curl;
mod orders;
mod packages;
mod preflight;
mod reboots;
mod restored;
mod returns;
mod service_user;
mod sites;
mod startup;
mod state_files;
mod step;
mod strangers;
mod support;
mod tasks;
mod transfers;
mod verbs;
mod walk;
