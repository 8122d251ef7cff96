//! Advice as data: what an operator can do, when to choose it, and what it gives up.
//!
//! `explain`, `doctor` and the notifications choose the advice. This module turns it into sentences and command lines, so
//! nothing has to find a command in a text.

mod action;
mod guarantee;
mod list;

use std::fmt;

pub use action::Action;
pub use guarantee::Guarantee;
pub use list::AdviceList;

/// One way to end a wait or to solve a problem.
///
/// Its sentence is the condition, the verb, the command, the risk and the remark, in that order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Advice {
    /// What to do.
    pub action: Action,
    /// The guarantee that no longer holds afterwards.
    pub gives_up: Option<Guarantee>,
    /// When or why to choose it, such as "if it is permanently lost,".
    condition: String,
    /// The words before the command, or the whole instruction if there is no command.
    verb: String,
    /// What follows, with its own punctuation.
    remark: String,
}

impl Advice {
    /// The action in `words`. Its command follows them, if it has one.
    #[must_use]
    pub fn new(words: impl Into<String>, action: Action) -> Self {
        let gives_up = action.gives_up();
        Self { action, gives_up, condition: String::new(), verb: words.into(), remark: String::new() }
    }

    /// "run" and the action's command.
    #[must_use]
    pub fn run(action: Action) -> Self {
        Self::new("run", action)
    }

    /// A command that has no action of its own.
    #[must_use]
    pub fn run_line(line: impl Into<String>) -> Self {
        Self::run(Action::Run { line: line.into() })
    }

    /// "see" and a command that only reads.
    #[must_use]
    pub fn see(line: impl Into<String>) -> Self {
        Self::new("see", Action::Look { line: line.into() })
    }

    /// A command that only reads, and what it shows.
    #[must_use]
    pub fn shown_by(line: impl Into<String>, what: &str) -> Self {
        Self::new("", Action::Look { line: line.into() }).remark(format!(" shows {what}"))
    }

    /// Work that no single command does.
    #[must_use]
    pub fn manual(words: impl Into<String>) -> Self {
        Self::new(words, Action::Manual)
    }

    /// A wait that ends by itself.
    #[must_use]
    pub fn wait(words: impl Into<String>) -> Self {
        Self::new(words, Action::Wait)
    }

    /// Nothing needs to be done.
    #[must_use]
    pub fn none() -> Self {
        Self::new("no action needed", Action::None)
    }

    /// Says when or why to choose it. The condition ends with its own comma, if it needs one.
    #[must_use]
    pub fn when(self, condition: impl Into<String>) -> Self {
        Self { condition: condition.into(), ..self }
    }

    /// Appends `remark`, which begins with its own space or punctuation.
    #[must_use]
    pub fn remark(self, remark: impl Into<String>) -> Self {
        Self { remark: remark.into(), ..self }
    }

    /// Marks an action that gives up a guarantee only in this state.
    #[must_use]
    pub fn giving_up(self, guarantee: Guarantee) -> Self {
        Self { gives_up: Some(guarantee), ..self }
    }

    /// Writes the sentence without its condition.
    fn write_instruction(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.verb)?;
        if let Some(line) = self.action.command_line() {
            let space = if self.verb.is_empty() { "" } else { " " };
            write!(f, "{space}`{line}`")?;
        }
        if let Some(guarantee) = self.gives_up {
            write!(f, ", which {}", guarantee.risk())?;
        }
        f.write_str(&self.remark)
    }
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.condition.is_empty() {
            write!(f, "{} ", self.condition)?;
        }
        self.write_instruction(f)
    }
}
