//! Simulated Alertmanagers of one cluster, behind API v2. They share their silences, and not their alerts.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::alerts::{ALERTMANAGERS, AlertName, MIN_UPTIME_MS, Outage};
use crate::machines::EPOCH_MS;

/// How long after its start an Alertmanager has no alerts.
const EMPTY_MS: u64 = MIN_UPTIME_MS - 1_000;

/// The Alertmanagers, and the alerts that really fire. Times are those of the run.
#[derive(Default)]
pub struct Monitoring {
    alerts: Vec<Firing>,
    /// Each one's last outage, with its end.
    outages: [Option<(Outage, u64)>; ALERTMANAGERS],
    /// By id, as the API shows them.
    silences: BTreeMap<String, Value>,
}

/// A time in which an alert fires.
#[derive(Clone, Copy)]
pub struct Firing {
    /// The alert.
    pub name: AlertName,
    /// The only Alertmanager that gets it, or `None` if all do.
    pub only_on: Option<usize>,
    /// Its start.
    pub from_ms: u64,
    /// Its end.
    pub until_ms: u64,
}

/// What a request gets.
pub enum Response {
    /// A status and a body.
    Answer(u16, Vec<u8>),
    /// The connection is refused.
    Refusal,
    /// Nothing comes back.
    Nothing,
}

/// The URL of an Alertmanager.
#[must_use]
pub fn url_of(which: usize) -> String {
    format!("http://am{which}:9093")
}

impl Monitoring {
    /// Lets an alert fire.
    pub fn fire(&mut self, alert: Firing) {
        self.alerts.push(alert);
    }

    /// Lets an Alertmanager fail until this time.
    pub fn fail(&mut self, which: usize, outage: Outage, until_ms: u64) {
        self.outages[which] = Some((outage, until_ms));
    }

    /// Ends all alerts and outages.
    pub fn heal(&mut self, now_ms: u64) {
        let ends = self.outages.iter_mut().flatten().map(|(_, until_ms)| until_ms);
        ends.chain(self.alerts.iter_mut().map(|alert| &mut alert.until_ms)).for_each(|end| *end = now_ms.min(*end));
    }

    /// The alerts that fire at this time.
    pub fn firing_at(&self, at_ms: u64) -> impl Iterator<Item = &Firing> {
        self.alerts.iter().filter(move |alert| (alert.from_ms..alert.until_ms).contains(&at_ms))
    }

    /// The outage of an Alertmanager, if one has lasted beyond this time.
    #[must_use]
    pub fn outage_after(&self, which: usize, at_ms: u64) -> Option<Outage> {
        self.outages[which].filter(|(_, until_ms)| *until_ms > at_ms).map(|(outage, _)| outage)
    }

    /// The nodes that have a silence at this time, once for each silence.
    pub fn silenced_at(&self, at_ms: u64) -> impl Iterator<Item = &str> {
        let active = self.silences.values().filter(move |silence| is_active(silence, at_ms));
        active.filter_map(|silence| silence["matchers"][0]["value"].as_str())
    }

    /// Handles a request.
    pub fn serve(&mut self, method: &str, url: &str, body: &[u8], now_ms: u64) -> Response {
        let addressed = |which| Some((which, url.strip_prefix(&url_of(which))?.strip_prefix("/api/v2/")?));
        let (which, rest) = (0..ALERTMANAGERS).find_map(addressed).expect("peers ask only our Alertmanagers");
        let path = rest.split('?').next().unwrap_or_default();
        match self.outage_after(which, now_ms) {
            Some(Outage::Down) => Response::Refusal,
            Some(Outage::Hangs) => Response::Nothing,
            outage => match (self.handle(which, method, path, body, now_ms), outage) {
                (_, Some(_)) => Response::Nothing,
                (Some(answer), None) => Response::Answer(200, answer.to_string().into_bytes()),
                (None, None) => Response::Answer(404, Vec::new()),
            },
        }
    }

    fn handle(&mut self, which: usize, method: &str, path: &str, body: &[u8], now_ms: u64) -> Option<Value> {
        let started_at_ms = self.outages[which].map(|(_, until_ms)| until_ms);
        match (method, path.split_once('/').unwrap_or((path, ""))) {
            ("GET", ("status", "")) => {
                let uptime = timestamp(started_at_ms.map_or(EPOCH_MS - 86_400_000, |at_ms| EPOCH_MS + at_ms));
                Some(json!({ "uptime": uptime, "versionInfo": {}, "cluster": {} }))
            }
            // The peers apply their matchers to the answer too, so the filters can be ignored.
            ("GET", ("alerts", "")) => {
                let is_empty = started_at_ms.is_some_and(|at_ms| now_ms < at_ms + EMPTY_MS);
                let own = self.firing_at(now_ms).filter(|it| !is_empty && it.only_on.is_none_or(|on| on == which));
                Some(own.map(|it| json!({ "labels": { "alertname": it.name.to_string() }, "status": {} })).collect())
            }
            ("GET", ("silences", "")) => Some(self.silences.values().map(|it| with_status(it, now_ms)).collect()),
            ("GET", ("silence", id)) => self.silences.get(id).map(|silence| with_status(silence, now_ms)),
            ("POST", ("silences", "")) => Some(json!({ "silenceID": self.store(body, now_ms) })),
            ("DELETE", ("silence", id)) => {
                self.silences.get_mut(id)?["endsAt"] = timestamp(EPOCH_MS + now_ms).into();
                Some(Value::Null)
            }
            _ => panic!("API v2 has no {method} {path}"),
        }
    }

    /// An expired silence can't be changed, and is replaced.
    fn store(&mut self, body: &[u8], now_ms: u64) -> String {
        let mut silence: Value = serde_json::from_slice(body).expect("a silence is JSON");
        let is_changeable = |id: &&str| self.silences.get(*id).is_some_and(|known| is_active(known, now_ms));
        let id = silence["id"].as_str().filter(is_changeable).map(str::to_owned);
        let id = id.unwrap_or_else(|| format!("silence-{}", self.silences.len()));
        silence["id"] = id.as_str().into();
        self.silences.insert(id.clone(), silence);
        id
    }
}

fn timestamp(wall_ms: u64) -> String {
    let time = i64::try_from(wall_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    time.expect("the run is in this century").to_string()
}

fn is_active(silence: &Value, at_ms: u64) -> bool {
    let end = silence["endsAt"].as_str().and_then(|text| text.parse::<Timestamp>().ok());
    i128::from(end.expect("a silence has an end").as_millisecond()) > i128::from(EPOCH_MS + at_ms)
}

fn with_status(silence: &Value, now_ms: u64) -> Value {
    let mut shown = silence.clone();
    shown["status"] = json!({ "state": if is_active(silence, now_ms) { "active" } else { "expired" } });
    shown
}
