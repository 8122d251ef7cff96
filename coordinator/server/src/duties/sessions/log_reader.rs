//! Reads logs from the agent of a local session. It asks for each chunk, so the session never waits for the caller.

use rollcall_proto::v1;
use rollcall_proto::v1::agent_message::Kind as Answer;
use rollcall_proto::v1::log_query::Action;
use rollcall_proto::v1::peer_message::Kind as Query;

use super::Sessions;
use super::queries::SessionKey;

/// A reader on an agent. Dropping it ends the agent's reading.
pub struct LogReader {
    sessions: Sessions,
    session: SessionKey,
    selection: v1::LogSelection,
    /// The number of the first query, once it is sent.
    number: Option<u64>,
}

impl Sessions {
    /// Prepares to read from the agent of a local session.
    pub fn log_reader(&self, session: SessionKey, selection: v1::LogSelection) -> LogReader {
        LogReader { sessions: self.clone(), session, selection, number: None }
    }
}

impl LogReader {
    /// Waits for the next entries. There are none at the end, and `None` means that the session is gone.
    pub async fn next(&mut self) -> Option<Vec<v1::LogEntry>> {
        if self.number.is_none() {
            self.sessions.await_registration(self.session).await;
        }
        let action = self.number.map_or_else(|| Action::Open(self.selection.clone()), Action::Next);
        let answer = self.sessions.ask(self.session, |number| {
            self.number.get_or_insert(number);
            Query::LogQuery(v1::LogQuery { number, action: Some(action) })
        });
        match answer?.await {
            Ok(Answer::LogChunk(chunk)) => Some(chunk.entries),
            Ok(_) | Err(_) => None,
        }
    }
}

impl Drop for LogReader {
    fn drop(&mut self) {
        if let Some(reader) = self.number {
            let close = v1::LogQuery { number: 0, action: Some(Action::Close(reader)) };
            self.sessions.tell(self.session, Query::LogQuery(close));
        }
    }
}
