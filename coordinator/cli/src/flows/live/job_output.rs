//! Reads the output of a run's command from each machine while a watch lasts.
//!
//! The cluster orders a command before the agent starts it, so a reader can come too early. A machine that has shown no
//! line by the end of its command is therefore read once more.

use std::collections::BTreeSet;

use rollcall_proto::v1;
use tokio_stream::{StreamExt as _, StreamMap};
use tonic::{Status, Streaming};

use super::Screen;
use crate::display::view::{LogEntryView, LogKind, RolloutView, StepView};
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::log_stream;

/// A node's name, and the fence of its turn.
pub type Turn = (String, Option<u64>);

type Message = Result<v1::ReadLogsResponse, Status>;

/// The readers of one watch.
pub struct JobOutput<'a> {
    app: &'a App,
    rollout_id: String,
    streams: StreamMap<Turn, Streaming<v1::ReadLogsResponse>>,
    followed: BTreeSet<Turn>,
    with_lines: BTreeSet<Turn>,
    finished: BTreeSet<Turn>,
    /// Whether to leave out the commands that had ended before the watch.
    skips_past: bool,
    /// The caller may watch the run, but not read its output.
    is_refused: bool,
}

impl<'a> JobOutput<'a> {
    pub fn new(skips_past: bool, app: &'a App) -> Self {
        Self {
            app,
            rollout_id: String::new(),
            streams: StreamMap::new(),
            followed: BTreeSet::new(),
            with_lines: BTreeSet::new(),
            finished: BTreeSet::new(),
            skips_past,
            is_refused: false,
        }
    }

    /// Before the first update: whether the watch belongs to the command that has started the run.
    pub fn shows_all(&self) -> bool {
        !self.skips_past
    }

    /// Follows the commands that run, and shows the remaining lines of those that have ended.
    pub async fn update(&mut self, rollout: &RolloutView, screen: &mut Screen<'_>) -> Result<(), Failure> {
        if rollout.kind != "run" || !screen.is_for_people() {
            return Ok(());
        }
        self.rollout_id.clone_from(&rollout.rollout_id);
        let skips_past = std::mem::take(&mut self.skips_past);
        for step in rollout.steps.iter().filter(|step| step.has_begun_job()) {
            let turn = (step.node_name.clone(), step.fence);
            if step.phase == "installing" {
                if self.followed.insert(turn.clone())
                    && let Some(stream) = self.open(step, true, screen).await
                {
                    self.streams.insert(turn, stream);
                }
            } else if self.finished.insert(turn.clone()) && !skips_past {
                // ORDER: a command's lines come between the start of its phase and the next phase.
                screen.begin_output_of(step)?;
                self.finish(&turn, step, screen).await?;
            }
        }
        Ok(())
    }

    /// Waits for the next message of a command that runs.
    pub async fn next(&mut self) -> Option<(Turn, Message)> {
        self.streams.next().await
    }

    /// Shows a message of a followed command. Remarks before its first line are left to the second reading.
    /// Returns the number of shown entries.
    pub fn show_followed(&mut self, turn: &Turn, message: Message, screen: &Screen<'_>) -> Result<usize, Failure> {
        let entries: Vec<_> = match message {
            Ok(response) => LogEntryView::all_of(response).collect(),
            Err(_) => {
                self.streams.remove(turn);
                if self.with_lines.contains(turn) {
                    self.note_gap(turn, screen);
                }
                return Ok(0);
            }
        };
        if entries.iter().any(|entry| entry.kind == LogKind::Line) {
            self.with_lines.insert(turn.clone());
        }
        if self.with_lines.contains(turn) { self.show(entries, screen) } else { Ok(0) }
    }

    async fn finish(&mut self, turn: &Turn, step: &StepView, screen: &Screen<'_>) -> Result<(), Failure> {
        if let Some(mut stream) = self.streams.remove(turn) {
            let mut line_count = 0;
            while let Some(message) = self.next_in_time(&mut stream).await {
                let is_broken = message.is_err();
                line_count += self.show_followed(turn, message, screen)?;
                if is_broken || self.note_if_too_many(line_count, turn, screen) {
                    break;
                }
            }
        }
        if self.with_lines.contains(turn) {
            return Ok(());
        }
        let Some(mut stream) = self.open(step, false, screen).await else { return Ok(()) };
        let mut line_count = 0;
        while let Some(message) = self.next_in_time(&mut stream).await {
            let Ok(response) = message else {
                self.note_gap(turn, screen);
                break;
            };
            line_count += self.show(LogEntryView::all_of(response).collect(), screen)?;
        }
        self.note_if_too_many(line_count, turn, screen);
        Ok(())
    }

    /// BOUND: a silent machine must not hold up the watch.
    async fn next_in_time(&self, stream: &mut Streaming<v1::ReadLogsResponse>) -> Option<Message> {
        let message = tokio::time::timeout(self.app.config.timeout, stream.next()).await;
        message.unwrap_or_else(|_| Some(Err(Status::deadline_exceeded("the machine is silent"))))
    }

    /// Output that can't be read does not end the watch.
    async fn open(
        &mut self,
        step: &StepView,
        follow: bool,
        screen: &Screen<'_>,
    ) -> Option<Streaming<v1::ReadLogsResponse>> {
        if self.is_refused {
            return None;
        }
        let selection = if follow {
            v1::LogSelection { follow, ..log_stream::output_of(&self.rollout_id) }
        } else {
            log_stream::last_output_of(&self.rollout_id)
        };
        match log_stream::open(selection, &step.node_id, self.app).await {
            Ok(stream) => return Some(stream),
            Err(_) if follow => {}
            Err(failure) => {
                self.is_refused = matches!(failure, Failure::Refused { .. });
                screen.interject(|| self.app.output.note(&format!("{}: no output: {failure}", step.node_name)));
            }
        }
        None
    }

    fn show(&self, entries: Vec<LogEntryView>, screen: &Screen<'_>) -> Result<usize, Failure> {
        let count = entries.len();
        screen.interject(|| {
            entries.into_iter().try_for_each(|entry| log_stream::print_output(entry, &self.app.output))
        })?;
        Ok(count)
    }

    /// BOUND: a loud command must not hold up the watch after its end.
    fn note_if_too_many(&self, line_count: usize, (node, _): &Turn, screen: &Screen<'_>) -> bool {
        let is_too_many = line_count >= log_stream::LAST_OUTPUT_LINES as usize;
        if is_too_many {
            screen.interject(|| self.app.output.note(&log_stream::more_output_text(&self.rollout_id, node)));
        }
        is_too_many
    }

    fn note_gap(&self, (node, _): &Turn, screen: &Screen<'_>) {
        let text = format!("{node}: the connection broke; `rollcall logs {} {node}` shows all lines", self.rollout_id);
        screen.interject(|| self.app.output.note(&text));
    }
}
