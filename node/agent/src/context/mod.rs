//! The third floor: what the node is told to be, and the state that its parts share. Nothing here acts on a service.

pub mod assignments;
pub mod boot_watch;
pub mod config;
pub mod driver_kind;
pub mod fresh_checks;
pub mod hook_configs;
pub mod known_sites;
pub mod node;
pub mod outbox;
pub mod package_state;
pub mod placeholder;
pub mod process_view;
pub mod release_to_adopt;
pub mod scan_timing;
pub mod sequencer;
pub mod service;
pub mod unit_record;
