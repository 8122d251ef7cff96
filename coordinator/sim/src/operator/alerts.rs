//! What the operator does in runs with alerts.

use rollcall_proto::v1;
use rollcall_proto::v1::alert_service_client::AlertServiceClient;

use super::Operator;
use crate::alertmanager::url_of;
use crate::alerts::{ALERTMANAGERS, AlertName, MIN_UPTIME_MS};
use crate::call::Outcome;

/// How long a silence outlasts its turn.
const GRACE_MS: u64 = 2_000;

impl Operator {
    /// Connects the Alertmanagers, with times that fit into a run. Returns whether both writes were acknowledged.
    pub(super) async fn connect_alertmanagers(&mut self) -> bool {
        let options = self.caller.options();
        let connected = self.caller.write("connect Alertmanager", options, |channel, options| async move {
            let urls = (0..ALERTMANAGERS).map(url_of).collect();
            let request = v1::ConnectAlertmanagerRequest { urls, options: Some(options), ..Default::default() };
            Ok(AlertServiceClient::new(channel).set_connection(request).await?.into_inner().revision)
        });
        let is_connected = matches!(connected.await, Outcome::Done(_));
        let options = self.caller.options();
        let heartbeat = self.setup.alerts.and_then(|alerts| alerts.bad_releases).map(|_| AlertName::Watchdog);
        let configured = self.caller.write("configure Alertmanager", options, |channel, options| async move {
            let (min_uptime_ms, grace_ms) = (Some(MIN_UPTIME_MS), Some(GRACE_MS));
            let heartbeat = heartbeat.map(|name| name.to_string());
            let settings = Some(v1::AlertmanagerSettings { min_uptime_ms, grace_ms, heartbeat, ..Default::default() });
            let request = v1::ConfigureAlertmanagerRequest { settings, options: Some(options) };
            Ok(AlertServiceClient::new(channel).configure(request).await?.into_inner().revision)
        });
        matches!(configured.await, Outcome::Done(_)) && is_connected
    }
}
