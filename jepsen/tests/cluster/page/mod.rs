//! The page: in a browser, and over plain HTTP as a browser without scripts uses it.

mod browser;
pub mod dashboard;
mod forms;
