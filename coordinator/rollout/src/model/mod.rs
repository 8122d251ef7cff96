//! The lowest floor: the records of the state, and the vocabulary of commands, events and answers.
//!
//! A type belongs here if it is stored or sent. Its methods read it, print it and keep its own indexes consistent. Whether a
//! node may go down, or a caller may run a command, is for `rules` to decide. The model imports no other floor, and its
//! modules may refer to each other.
//!
//! - [`state`], [`disruption`], [`placement`] and [`policy`] hold the records of a rollout, in the shared [`map`].
//! - [`log`] is the input of `apply`. [`answer`] and [`history`] are its output.
//! - [`access`], [`alerts`], [`assignment`], [`notify`] and [`store`] each hold the records and the vocabulary of one feature.
//! - [`testing`] holds the switches for tests.

pub(crate) mod access;
pub(crate) mod alerts;
pub(crate) mod answer;
pub(crate) mod assignment;
pub(crate) mod concern;
pub(crate) mod disruption;
pub(crate) mod history;
pub(crate) mod log;
pub(crate) mod map;
pub(crate) mod notify;
pub(crate) mod placement;
pub(crate) mod policy;
pub(crate) mod problem;
pub(crate) mod problem_subject;
pub(crate) mod schedule;
pub(crate) mod state;
pub(crate) mod store;
pub(crate) mod task;
pub(crate) mod testing;
