//! Nodes: their sessions, their locks, and what operators do to them.

mod identity;
mod installations;
mod let_go;
mod lock;
mod missed_work;
mod operator;
mod out;
mod replace;
mod session;
