//! `AlertService`.

use rollcall_ident::{Millis, mask_secrets};
use rollcall_proto::v1;
use rollcall_proto::v1::alert_service_server::AlertService;
use rollcall_rollout::{
    AlertCommand, AlertRejection, AlertSettingsPatch, Alerting, Command, RolloutVerb, heartbeat_warning,
};
use tonic::{Code, Request, Response, Status};

use super::Services;
use crate::api::calls::Caller;
use crate::duties::alerts::{Alertmanagers, Heartbeat, make_connection, try_all};
use crate::messages::convert::{self, FieldError};
use crate::messages::matcher::{Purpose, check_lists};

/// BOUND: each of the settings' times.
const LONGEST_TIME: Millis = Millis::from_secs(7 * 86_400);

/// BOUND: an alert's name in a request. The names in the state are shorter.
const MAX_NAME_BYTES: usize = 256;

/// BOUND: the silences in an answer.
const MAX_SHOWN: usize = 100;

type Changed = Result<Response<v1::AlertsChanged>, Status>;

#[tonic::async_trait]
impl AlertService for Services {
    async fn set_connection(&self, request: Request<v1::ConnectAlertmanagerRequest>) -> Changed {
        let caller = Caller::of(&request);
        let request = request.into_inner();
        let view = self.api.read(&caller, None).await?;
        let connection = make_connection(&self.api.consensus()?, &view, &request).await?;
        self.change_alerts(&caller, request.options, AlertCommand::Connect(connection)).await
    }

    async fn disconnect(&self, request: Request<v1::DisconnectAlertmanagerRequest>) -> Changed {
        self.change_alerts(&Caller::of(&request), request.into_inner().options, AlertCommand::Disconnect).await
    }

    async fn configure(&self, request: Request<v1::ConfigureAlertmanagerRequest>) -> Changed {
        let caller = Caller::of(&request);
        let v1::ConfigureAlertmanagerRequest { settings, options } = request.into_inner();
        let v1::AlertmanagerSettings { min_uptime_ms, grace_ms, max_silence_ms, machine_silences, heartbeat } =
            settings.unwrap_or_default();
        let machine_silences = machine_silences.map(|list| list.values);
        check_lists("machine_silences", machine_silences.as_deref().unwrap_or_default(), Purpose::MachineSilence)?;
        let patch = AlertSettingsPatch {
            min_uptime: time("min_uptime", min_uptime_ms)?,
            grace: time("grace", grace_ms)?,
            max_silence: time("max_silence", max_silence_ms)?,
            machine_silences,
        };
        let command = match heartbeat.as_deref().map(str::trim) {
            Some(heartbeat) => {
                Heartbeat::parse(heartbeat).map_err(|problem| FieldError::new("heartbeat", problem))?;
                AlertCommand::ConfigureWithHeartbeat(patch, heartbeat.to_owned())
            }
            None => AlertCommand::Configure(patch),
        };
        self.change_alerts(&caller, options, command).await
    }

    async fn get(
        &self,
        request: Request<v1::GetAlertmanagerRequest>,
    ) -> Result<Response<v1::GetAlertmanagerResponse>, Status> {
        let view = self.api.read(&Caller::of(&request), request.get_ref().options).await?;
        Ok(Response::new(v1::GetAlertmanagerResponse { revision: view.revision.0, ..describe(view.state.alerting()) }))
    }

    async fn test(
        &self,
        request: Request<v1::TestAlertmanagerRequest>,
    ) -> Result<Response<v1::TestAlertmanagerResponse>, Status> {
        let view = self.api.read(&Caller::of(&request), None).await?;
        let (alerting, consensus) = (view.state.alerting(), self.api.consensus()?);
        let connection =
            alerting.connection.clone().ok_or_else(|| convert::refused(&AlertRejection::AlertmanagerMissing.into()))?;
        let peer_id = consensus.peer_id().0;
        let results = try_all(&Alertmanagers::new(consensus, connection), alerting).await;
        let results =
            results.map_err(|problem| convert::problem(Code::FailedPrecondition, "sealing_key_missing", problem))?;
        let warnings = Vec::from_iter(heartbeat_warning(&view.state).map(|(text, advice)| format!("{text}; {advice}")));
        Ok(Response::new(v1::TestAlertmanagerResponse { peer_id, results, warnings }))
    }

    async fn pass(&self, request: Request<v1::PassAlertRequest>) -> Changed {
        let caller = Caller::of(&request);
        let v1::PassAlertRequest { rollout_id, alert, options } = request.into_inner();
        let name = alert.trim().to_owned();
        if name.is_empty() || name.len() > MAX_NAME_BYTES || name.contains(char::is_control) {
            return Err(FieldError::new("alert", "expected an alert's name, as `rollcall explain` shows it").into());
        }
        let rollout = convert::required("rollout_id", &rollout_id)?;
        self.write_alert_command(&caller, options, Command::Steer { rollout, verb: RolloutVerb::PassAlert { name } })
            .await
    }
}

impl Services {
    async fn change_alerts(
        &self,
        caller: &Caller,
        options: Option<v1::WriteOptions>,
        command: AlertCommand,
    ) -> Changed {
        self.write_alert_command(caller, options, Command::Alerts(Box::new(command))).await
    }

    async fn write_alert_command(
        &self,
        caller: &Caller,
        options: Option<v1::WriteOptions>,
        command: Command,
    ) -> Changed {
        let written = self.api.write(caller, options, command).await?;
        Ok(Response::new(v1::AlertsChanged { revision: written.revision.0 }))
    }
}

fn time(field: &str, ms: Option<u64>) -> Result<Option<Millis>, FieldError> {
    match ms.map(Millis) {
        Some(time) if time > LONGEST_TIME => Err(FieldError::new(field, "is longer than seven days")),
        time => Ok(time),
    }
}

fn describe(alerting: &Alerting) -> v1::GetAlertmanagerResponse {
    let (connection, settings) = (alerting.connection.as_ref(), &alerting.settings);
    let silences = || alerting.silences.iter().filter(|(_, silence)| silence.stage.silences()).take(MAX_SHOWN);
    let expired = silences().filter(|(turn, _)| alerting.expired_silences.contains_key(turn));
    let groups = alerting.watches.iter().map(|(group, watch)| v1::GroupAlerts {
        group: group.to_string(),
        problem: match &watch.problem {
            _ if connection.is_none() => "no Alertmanager is connected".to_owned(),
            None if !watch.is_answered => "no answer yet".to_owned(),
            problem => problem.clone().unwrap_or_default(),
        },
        firing: watch.names().map(str::to_owned).collect(),
    });
    v1::GetAlertmanagerResponse {
        revision: 0,
        urls: connection.map(|it| it.urls.clone()).unwrap_or_default(),
        has_private_ca: connection.is_some_and(|it| !it.ca.is_empty()),
        has_credentials: connection.is_some_and(|it| it.sealed_header.is_some()),
        settings: Some(v1::AlertmanagerSettings {
            min_uptime_ms: Some(settings.min_uptime.0),
            grace_ms: Some(settings.grace.0),
            max_silence_ms: Some(settings.max_silence.0),
            machine_silences: Some(v1::StringList { values: settings.machine_silences.clone() }),
            heartbeat: Some(alerting.heartbeat.clone()),
        }),
        silence_problem: alerting.silence_failure.as_ref().map(|(_, problem)| problem.clone()).unwrap_or_default(),
        silences: silences().map(|(_, silence)| mask_secrets(&silence.comment)).collect(),
        expired_silences: expired.map(|(_, silence)| mask_secrets(&silence.comment)).collect(),
        groups: groups.collect(),
    }
}
