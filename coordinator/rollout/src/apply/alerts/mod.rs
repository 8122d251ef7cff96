//! Changes the connection to Alertmanager and its settings.

mod rollouts;
mod silences;
mod watches;

use super::Transition;
use crate::model::alerts::{AlertCommand, AlertEvent, AlertRejection, AlertSettings, AlertSettingsPatch, Connection};
use crate::model::answer::{Rejection, Reply};
use crate::model::history::Event;

impl Transition<'_> {
    pub(super) fn change_alerting(&mut self, command: &AlertCommand) -> Result<Reply, Rejection> {
        match command {
            AlertCommand::Connect(connection) => self.set_connection(Some(connection.clone())),
            AlertCommand::Disconnect if self.state.alerting.connection.is_none() => {
                return Err(AlertRejection::AlertmanagerMissing.into());
            }
            AlertCommand::Disconnect => self.set_connection(None),
            AlertCommand::Configure(patch) => self.configure_alerting(patch)?,
            AlertCommand::AskAgain => self.ask_again_for_all(),
            AlertCommand::NoteAlerts { based_on, reports } => {
                reports.iter().for_each(|(group, report)| self.note_alerts(group, *based_on, report));
            }
            AlertCommand::NoteSilences { turns, problem } => self.note_silences(turns, problem),
            AlertCommand::ConfigureWithHeartbeat(patch, heartbeat) => {
                self.configure_alerting(patch)?;
                self.state.alerting.heartbeat.clone_from(heartbeat);
                self.emit_alert(AlertEvent::HeartbeatChanged { heartbeat: heartbeat.clone() });
            }
            AlertCommand::NoteExpired(lists) => {
                lists.iter().for_each(|(turn, list)| self.note_expired_silence(*turn, list))
            }
        }
        Ok(Reply::Done)
    }

    pub(super) fn set_connection(&mut self, connection: Option<Connection>) {
        self.emit_alert(match &connection {
            Some(connection) => AlertEvent::AlertmanagerConnected { urls: connection.urls.clone() },
            None => AlertEvent::AlertmanagerDisconnected,
        });
        if self.state.alerting.connection.as_ref().map(|old| &old.urls) != connection.as_ref().map(|new| &new.urls) {
            self.forget_alert_sources();
        }
        self.state.alerting.connection = connection;
        self.state.alerting.silence_failure = None;
        self.ask_again_for_all();
    }

    fn configure_alerting(&mut self, patch: &AlertSettingsPatch) -> Result<(), Rejection> {
        let before = &self.state.alerting.settings;
        let settings = AlertSettings {
            min_uptime: patch.min_uptime.unwrap_or(before.min_uptime),
            grace: patch.grace.unwrap_or(before.grace),
            max_silence: patch.max_silence.unwrap_or(before.max_silence),
            machine_silences: patch.machine_silences.as_ref().unwrap_or(&before.machine_silences).clone(),
        };
        let AlertSettings { grace, max_silence, .. } = settings;
        if grace >= max_silence {
            return Err(AlertRejection::GraceTooLong { grace, max_silence }.into());
        }
        self.emit_alert(AlertEvent::AlertmanagerConfigured(settings.clone()));
        self.state.alerting.settings = settings;
        self.ask_again_for_all();
        Ok(())
    }

    fn emit_alert(&mut self, event: AlertEvent) {
        self.emit(Event::Alerts(Box::new(event)));
    }
}
