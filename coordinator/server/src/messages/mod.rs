//! Parses the fields of requests, and converts between the API's types and the state's.

pub mod convert;
pub mod field;
pub mod matcher;
pub mod pattern;
