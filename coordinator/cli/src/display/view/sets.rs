//! The replica sets of a member.

use rollcall_proto::v1;
use serde::Serialize;

use super::common::empty_as_none;

/// BOUND: the names in a table cell.
const MAX_IN_CELL: usize = 2;

/// The first few sets of a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SetsView {
    pub names: Vec<String>,
    /// How many names are left out.
    pub more: u32,
    /// Why the sets are unknown.
    pub problem: Option<String>,
}

impl From<v1::SetList> for SetsView {
    fn from(list: v1::SetList) -> Self {
        Self { names: list.names, more: list.more, problem: empty_as_none(list.problem) }
    }
}

impl SetsView {
    /// `a, b and 7 more`.
    pub fn text(&self) -> String {
        match (&self.problem, self.more) {
            (Some(problem), _) => format!("unknown: {problem}"),
            (None, _) if self.names.is_empty() => "none".to_owned(),
            (None, 0) => self.names.join(", "),
            (None, more) => format!("{} and {more} more", self.names.join(", ")),
        }
    }

    /// `a,b,+7`, or nothing for a member that names no sets.
    pub fn short_text(sets: Option<&Self>) -> String {
        let Some(sets) = sets else { return String::new() };
        let (shown, hidden) = sets.names.split_at(sets.names.len().min(MAX_IN_CELL));
        match hidden.len() + sets.more as usize {
            _ if sets.problem.is_some() => "(unknown)".to_owned(),
            0 => shown.join(","),
            more => format!("{},+{more}", shown.join(",")),
        }
    }
}
