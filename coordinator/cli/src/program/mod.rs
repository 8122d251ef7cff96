//! The whole command line: its parser, its help, and the dispatch to a command.

pub mod command_line;
pub mod dispatch;
