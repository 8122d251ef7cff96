//! The second floor: parts that each do one job with what their caller passes. None knows the config or the node's state.

pub mod contain;
pub mod hooks;
pub mod logs;
pub mod metrics;
pub mod package_worker;
pub(crate) mod parsed;
pub mod peers;
pub mod reboot;
pub mod releases;
pub(crate) mod shutdown_watch;
pub mod site;
pub mod unit_check;
