//! Shows the successive states of `rollcall status --watch`.
//!
//! A terminal is redrawn in place. Any other reader gets the whole answer again when more than the time has changed.

use console::Term;
use serde_json::{Value, json};

use crate::display::output::{Output, View as _};
use crate::display::view::{At, StatusView};
use crate::input::args::Format;
use crate::input::config::is_capable_terminal;
use crate::input::failure::Failure;

pub struct StatusScreen<'a> {
    output: &'a Output,
    /// What was printed last, without its times. `None` at the start, and after a lost connection.
    shown: Option<Value>,
}

impl<'a> StatusScreen<'a> {
    pub fn new(output: &'a Output) -> Self {
        Self { output, shown: None }
    }

    pub fn update(&mut self, status: &At<StatusView>) -> Result<(), Failure> {
        let essence = essence_of(&status.item);
        let is_new = self.shown.as_ref() != Some(&essence);
        self.shown = Some(essence);
        match self.output.format() {
            Format::Table if is_capable_terminal() => self.redraw(status),
            Format::Table if is_new => self.output.line(&format!("{}\n", status.to_table(self.output.page()))),
            Format::Json | Format::Yaml if is_new => self.output.show_next(status),
            Format::Table | Format::Json | Format::Yaml => Ok(()),
        }
    }

    /// Says once that the last state is no longer live.
    pub fn reconnecting(&mut self) {
        if self.shown.take().is_some() {
            self.output.note("lost the connection, so the state above may be out of date; trying again");
        }
    }

    /// What needs a person comes first, so a screen that is too short loses the end.
    fn redraw(&self, status: &At<StatusView>) -> Result<(), Failure> {
        let terminal = Term::stdout();
        let room = usize::from(terminal.size().0).saturating_sub(2).max(1);
        let text = status.to_table(self.output.page());
        terminal.clear_screen()?;
        self.output.line(&text.lines().take(room).collect::<Vec<_>>().join("\n"))
    }
}

fn essence_of(status: &StatusView) -> Value {
    let peers: Vec<_> =
        status.peers.iter().map(|it| (&it.peer_id, it.voter, it.leader, it.reachable, &it.version)).collect();
    json!([status.cluster_name, status.current, status.concerns, status.groups, status.tasks, status.pending, peers])
}
