//! The connection to Alertmanager, and the result of its test.

use rollcall_proto::v1;
use serde::Serialize;

use super::common::empty_as_none;

/// The connection without its credentials, the settings, and what the leader has noted.
#[derive(Debug, Serialize)]
pub struct AlertmanagerView {
    pub revision: u64,
    /// Empty if none is connected.
    pub urls: Vec<String>,
    pub has_private_ca: bool,
    pub has_credentials: bool,
    pub heartbeat: Option<String>,
    pub min_uptime_ms: u64,
    pub grace_ms: u64,
    pub max_silence_ms: u64,
    pub machine_silences: Vec<String>,
    /// Why the last silence was not made.
    pub silence_problem: Option<String>,
    /// The comments of the silences that last now.
    pub silences: Vec<String>,
    /// Those of them that a person has expired.
    pub expired_silences: Vec<String>,
    pub groups: Vec<GroupAlertsView>,
}

/// The alerts of a group for which the leader asks now.
#[derive(Debug, Serialize)]
pub struct GroupAlertsView {
    pub group: String,
    /// Why its alerts are unknown.
    pub problem: Option<String>,
    pub firing: Vec<String>,
}

/// The result of `alertmanager test`.
#[derive(Debug, Serialize)]
pub struct AlertmanagerTests {
    /// The peer that made the requests.
    pub peer_id: String,
    pub items: Vec<AlertmanagerTest>,
    /// What is wrong with the settings.
    pub warnings: Vec<String>,
}

/// The result for one Alertmanager.
#[derive(Debug, Serialize)]
pub struct AlertmanagerTest {
    pub url: String,
    pub problem: Option<String>,
    /// Absent if it has not answered.
    pub version: Option<String>,
    pub uptime_ms: u64,
    /// It has answered without an uptime.
    pub lacks_uptime: bool,
    pub warnings: Vec<String>,
}

impl From<v1::GetAlertmanagerResponse> for AlertmanagerView {
    fn from(response: v1::GetAlertmanagerResponse) -> Self {
        let settings = response.settings.unwrap_or_default();
        let groups = response.groups.into_iter().map(|v1::GroupAlerts { group, problem, firing }| GroupAlertsView {
            group,
            problem: empty_as_none(problem),
            firing,
        });
        Self {
            revision: response.revision,
            urls: response.urls,
            has_private_ca: response.has_private_ca,
            has_credentials: response.has_credentials,
            min_uptime_ms: settings.min_uptime_ms(),
            grace_ms: settings.grace_ms(),
            max_silence_ms: settings.max_silence_ms(),
            machine_silences: settings.machine_silences.unwrap_or_default().values,
            heartbeat: settings.heartbeat.and_then(empty_as_none),
            silence_problem: empty_as_none(response.silence_problem),
            silences: response.silences,
            expired_silences: response.expired_silences,
            groups: groups.collect(),
        }
    }
}

impl From<v1::TestAlertmanagerResponse> for AlertmanagerTests {
    fn from(response: v1::TestAlertmanagerResponse) -> Self {
        let items = response.results.into_iter().map(|result| AlertmanagerTest {
            url: result.url,
            problem: empty_as_none(result.problem),
            version: empty_as_none(result.version),
            uptime_ms: result.uptime_ms,
            lacks_uptime: result.lacks_uptime,
            warnings: result.warnings,
        });
        Self { peer_id: response.peer_id.to_string(), items: items.collect(), warnings: response.warnings }
    }
}
