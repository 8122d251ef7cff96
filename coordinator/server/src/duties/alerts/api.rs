//! The calls of Alertmanager's API v2, to one Alertmanager.
//!
//! Times are by that Alertmanager's clock, which its answers state. A peer's wrong clock thus can't lengthen a silence.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use jiff::Timestamp;
use reqwest::{Method, StatusCode};
use rollcall_ident::{Millis, WallTime};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use tokio::time::Instant;

use crate::duties::outbound::{self, Answer, Call, Destination, Failed};
use crate::host::environment::{run_blocking, wall_clock};
use crate::host::mutex::lock;
use crate::messages::matcher::Matcher;

/// BOUND: a request for a list, which may be long.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// BOUND: any other request. A silence can then go to a second Alertmanager before its turn stops waiting.
const SHORT_TIMEOUT: Duration = Duration::from_secs(2);

/// One Alertmanager.
pub(super) struct Alertmanager {
    pub url: String,
    destination: Destination,
    /// Its time in the last answer, and when that arrived.
    clock: Mutex<Option<(WallTime, Instant)>>,
}

/// What an Alertmanager says of itself.
pub(super) struct Status {
    pub version: String,
    /// `None` if it states none, like Grafana's.
    pub uptime: Option<Millis>,
    /// The members of its cluster, itself included.
    pub member_count: usize,
}

/// A firing alert.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct FiringAlert {
    pub labels: BTreeMap<String, String>,
    #[serde(rename = "generatorURL", default)]
    pub generator_url: String,
    pub status: AlertStatus,
    starts_at: Option<String>,
    ends_at: Option<String>,
    updated_at: Option<String>,
}

impl FiringAlert {
    /// When it began to fire, by its sender's clock.
    pub fn start(&self) -> Option<WallTime> {
        parse_time(self.starts_at.as_ref()?)
    }

    /// When it lapses, unless its sender repeats it.
    pub fn end(&self) -> Option<WallTime> {
        parse_time(self.ends_at.as_ref()?)
    }

    /// When the Alertmanager has last received it.
    pub fn received_at(&self) -> Option<WallTime> {
        parse_time(self.updated_at.as_ref()?)
    }

    /// The ids of the silences that hide it.
    pub fn silence_ids(&self) -> &[String] {
        self.status.silenced_by.as_deref().unwrap_or_default()
    }
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct AlertStatus {
    silenced_by: Option<Vec<String>>,
}

/// A silence that an Alertmanager has.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct StoredSilence {
    pub id: String,
    pub created_by: String,
    pub comment: String,
    starts_at: String,
    ends_at: String,
    updated_at: Option<String>,
    status: SilenceStatus,
}

#[derive(Deserialize)]
struct SilenceStatus {
    state: String,
}

/// What a silence says.
pub(super) struct SilenceText<'a> {
    pub matchers: &'a [Matcher],
    pub created_by: &'a str,
    pub comment: &'a str,
}

impl StoredSilence {
    pub fn is_expired(&self) -> bool {
        self.status.state == "expired"
    }

    /// Whether a request has expired it, which sets its end to the time of that change. A lease that lapses ends later
    /// than its last change.
    pub fn is_expired_by_request(&self) -> bool {
        self.is_expired() && self.changed_at().is_some_and(|changed_at| self.end().0 <= changed_at.0)
    }

    /// By the clock of the Alertmanager that took the change, whatever a proxy's `Date` says.
    pub fn changed_at(&self) -> Option<WallTime> {
        parse_time(self.updated_at.as_ref()?)
    }

    pub fn end(&self) -> WallTime {
        parse_time(&self.ends_at).unwrap_or_default()
    }
}

impl Alertmanager {
    pub fn new(url: String, destination: Destination) -> Self {
        Self { url, destination, clock: Mutex::default() }
    }

    /// The problem with this Alertmanager's name. The words of an answer are left out unless it refuses the request itself,
    /// because a proxy's words change with each request.
    pub fn describe(&self, failed: &Failed) -> String {
        let has_lasting_words =
            matches!(failed.status, Some(StatusCode::BAD_REQUEST | StatusCode::UNPROCESSABLE_ENTITY));
        format!("{}: {}", self.url, if has_lasting_words { failed.to_string() } else { failed.cause.clone() })
    }

    pub async fn status(&self) -> Result<Status, Failed> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Body {
            /// The time of its start.
            uptime: Option<String>,
            version_info: BTreeMap<String, String>,
            cluster: Cluster,
        }
        #[derive(Deserialize)]
        struct Cluster {
            peers: Option<Vec<serde::de::IgnoredAny>>,
        }
        let mut body: Body = self.read(&["api", "v2", "status"], &[], SHORT_TIMEOUT).await?;
        let started_at = body.uptime.map(|text| parse_time(&text).ok_or_else(not_alertmanager)).transpose()?;
        let now = self.last_known_time().unwrap_or_else(wall_clock);
        Ok(Status {
            version: body.version_info.remove("version").unwrap_or_default(),
            uptime: started_at.map(|started_at| Millis(now.0.saturating_sub(started_at.0))),
            member_count: body.cluster.peers.map_or(1, |peers| peers.len().max(1)),
        })
    }

    /// The alerts that meet all filters, also silenced and inhibited ones.
    pub async fn alerts(&self, filters: &[String]) -> Result<Vec<FiringAlert>, Failed> {
        let query: Vec<(&str, &str)> = filters.iter().map(|filter| ("filter", filter.as_str())).collect();
        self.read(&["api", "v2", "alerts"], &query, READ_TIMEOUT).await
    }

    /// All silences, also expired ones. The API can't select them by author.
    pub async fn silences(&self) -> Result<Vec<StoredSilence>, Failed> {
        self.read(&["api", "v2", "silences"], &[], READ_TIMEOUT).await
    }

    pub async fn silence(&self, id: &str) -> Result<Option<StoredSilence>, Failed> {
        unless_missing(self.read(&["api", "v2", "silence", id], &[], SHORT_TIMEOUT).await)
    }

    /// Makes a silence, or moves the end of `earlier`. Returns its id.
    pub async fn put_silence(
        &self,
        text: &SilenceText<'_>,
        earlier: Option<&StoredSilence>,
        end: WallTime,
    ) -> Result<String, Failed> {
        #[derive(Deserialize)]
        struct Body {
            #[serde(rename = "silenceID")]
            id: String,
        }
        // Alertmanager moves a start in the past to its own present. It keeps the id only if the start stays the same.
        let past = || format_time(WallTime(end.0.saturating_sub(86_400_000)));
        let mut silence = json!({
            "matchers": text.matchers,
            "createdBy": text.created_by,
            "comment": text.comment,
            "startsAt": earlier.map_or_else(past, |earlier| earlier.starts_at.clone()),
            "endsAt": format_time(end),
        });
        if let Some(earlier) = earlier {
            silence["id"] = earlier.id.as_str().into();
        }
        let call = Call {
            method: Method::POST,
            path: &["api", "v2", "silences"],
            query: &[],
            body: silence.to_string().into(),
        };
        let body = self.exchange(call, SHORT_TIMEOUT).await?;
        serde_json::from_slice(&body).map(|Body { id }| id).map_err(|_| not_alertmanager())
    }

    pub async fn expire_silence(&self, id: &str) -> Result<(), Failed> {
        let call = Call { method: Method::DELETE, path: &["api", "v2", "silence", id], query: &[], body: Vec::new() };
        unless_missing(self.exchange(call, SHORT_TIMEOUT).await).map(drop)
    }

    /// Its present time. It may be up to a second behind.
    pub async fn now(&self) -> Result<WallTime, Failed> {
        if self.last_known_time().is_none() {
            self.status().await?;
        }
        Ok(self.last_known_time().unwrap_or_else(wall_clock))
    }

    fn last_known_time(&self) -> Option<WallTime> {
        let (date, at) = (*lock(&self.clock))?;
        Some(WallTime(date.0.saturating_add(u64::try_from(at.elapsed().as_millis()).ok()?)))
    }

    async fn read<T: DeserializeOwned + Send + 'static>(
        &self,
        path: &[&str],
        query: &[(&str, &str)],
        timeout: Duration,
    ) -> Result<T, Failed> {
        let body = self.exchange(Call { method: Method::GET, path, query, body: Vec::new() }, timeout).await?;
        run_blocking(move || serde_json::from_slice(&body).ok()).await.ok().flatten().ok_or_else(not_alertmanager)
    }

    async fn exchange(&self, call: Call<'_>, timeout: Duration) -> Result<Vec<u8>, Failed> {
        let Answer { date, body } = outbound::exchange(&self.destination, timeout, call).await?;
        // A long answer arrives well after its date.
        if timeout == SHORT_TIMEOUT {
            *lock(&self.clock) = Some((date.unwrap_or_else(wall_clock), Instant::now()));
        }
        Ok(body)
    }
}

fn unless_missing<T>(outcome: Result<T, Failed>) -> Result<Option<T>, Failed> {
    match outcome {
        Err(failed) if failed.status == Some(StatusCode::NOT_FOUND) => Ok(None),
        outcome => outcome.map(Some),
    }
}

fn not_alertmanager() -> Failed {
    "its answer is not that of Alertmanager's API v2".to_owned().into()
}

fn parse_time(text: &str) -> Option<WallTime> {
    u64::try_from(text.parse::<Timestamp>().ok()?.as_millisecond()).ok().map(WallTime)
}

fn format_time(time: WallTime) -> String {
    let time = i64::try_from(time.0).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    time.unwrap_or(Timestamp::UNIX_EPOCH).to_string()
}
