//! Shows what a command would change, and asks.

use std::io::{IsTerminal as _, Write as _};

use crate::input::args::Format;
use crate::input::failure::Failure;
use crate::remote::app::App;

/// The options of a command that asks before it changes something.
#[derive(Debug, Clone, clap::Args)]
pub struct ConsentArgs {
    /// Show what would happen, and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Do not ask; needed without a terminal
    #[arg(long, short)]
    yes: bool,
}

impl ConsentArgs {
    /// For a command that declares these options itself.
    pub fn new(dry_run: bool, yes: bool) -> Self {
        Self { dry_run, yes }
    }

    /// Shows text that the answer depends on. Beside JSON, it goes to stderr, and only if a question follows.
    pub fn show(&self, text: &str, app: &App) -> Result<(), Failure> {
        if app.output.format() == Format::Table {
            return app.output.line(&format!("{text}\n"));
        }
        if !self.yes && !self.dry_run {
            app.output.note(&console::strip_ansi_codes(text));
        }
        Ok(())
    }

    /// Whether a question or the end of a dry run follows.
    pub fn is_read_first(&self) -> bool {
        !self.yes || self.dry_run
    }

    /// Whether a person answers the question, or would outside a dry run.
    pub fn asks_a_person(&self) -> bool {
        !self.yes
    }

    /// Returns whether to go on, which a dry run does not. A refusal is a failure.
    pub fn ask(&self, question: &str) -> Result<bool, Failure> {
        if self.dry_run || self.yes {
            return Ok(!self.dry_run);
        }
        if !std::io::stdin().is_terminal() {
            return Err(Failure::Usage("there is no terminal to ask at; pass --yes to go ahead".to_owned()));
        }
        confirm(question).map(|()| true)
    }
}

/// Asks at the terminal. Any answer but yes is a failure.
pub fn confirm(question: &str) -> Result<(), Failure> {
    write!(std::io::stderr(), "{question} [y/N] ")?;
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer)?;
    match answer.trim().to_ascii_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(Failure::Failed("not confirmed; nothing was changed".to_owned())),
    }
}
