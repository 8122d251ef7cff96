//! Simulated Alertmanagers of one cluster, behind API v2. They pass their silences on after a delay, and share no alerts.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::alerts::{ALERTMANAGERS, AlertName, MIN_UPTIME_MS, Outage};
use crate::machines::EPOCH_MS;
use crate::prometheus::{LIFETIME_MS, Labels, Prometheus, RESEND_MS};

/// How long after its start an Alertmanager has no alerts.
const EMPTY_MS: u64 = MIN_UPTIME_MS - 1_000;

/// The Alertmanagers, and the alerts that really fire. Times are those of the run.
#[derive(Default)]
pub struct Monitoring {
    /// The sender of the heartbeat, and of the members' alerts.
    pub prometheus: Prometheus,
    /// How long a change of a silence takes to reach the other Alertmanager.
    pub gossip_ms: u64,
    /// The schedule's alerts. Their sender never fails.
    alerts: Vec<Firing>,
    /// What each one has from Prometheus.
    received: [BTreeMap<Labels, Received>; ALERTMANAGERS],
    /// The time of each one's last restart.
    started_at_ms: [Option<u64>; ALERTMANAGERS],
    /// Each one's last outage, with its end.
    outages: [Option<(Outage, u64)>; ALERTMANAGERS],
    /// The versions of each silence, by its id.
    silences: BTreeMap<String, Vec<SilenceVersion>>,
}

#[derive(Clone, Copy)]
struct Received {
    start_ms: u64,
    at_ms: u64,
}

struct SilenceVersion {
    /// As the API shows it.
    silence: Value,
    /// The Alertmanager that has taken the request.
    origin: usize,
    at_ms: u64,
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
        if outage != Outage::Stalls || self.started_at_ms[which].is_some_and(|at_ms| at_ms > until_ms) {
            self.started_at_ms[which] = Some(until_ms);
            self.received[which].clear();
        }
    }

    /// Lets Prometheus evaluate its rules, and notify the Alertmanagers that work.
    pub fn advance(&mut self, now_ms: u64) {
        let Some(notification) = self.prometheus.evaluate(now_ms) else { return };
        for which in 0..ALERTMANAGERS {
            if self.outage_after(which, now_ms).is_none() {
                self.received[which].retain(|labels, _| !notification.ended.contains(labels));
                for (labels, &start_ms) in &notification.sent {
                    self.received[which].insert(labels.clone(), Received { start_ms, at_ms: now_ms });
                }
            }
        }
    }

    /// Ends all alerts and outages.
    pub fn heal(&mut self, now_ms: u64) {
        let ends = self.outages.iter_mut().flatten().map(|(_, until_ms)| until_ms);
        let ends = ends.chain(self.started_at_ms.iter_mut().flatten()).chain([&mut self.prometheus.started_at_ms]);
        ends.chain(self.alerts.iter_mut().map(|alert| &mut alert.until_ms)).for_each(|end| *end = now_ms.min(*end));
        self.prometheus.failing_since_ms.clear();
        self.gossip_ms = 0;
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

    /// The nodes that have a silence in any Alertmanager at this time.
    pub fn silenced_at(&self, at_ms: u64) -> impl Iterator<Item = &str> {
        let active = (0..ALERTMANAGERS)
            .flat_map(move |which| self.silences_of(which, at_ms))
            .filter(move |silence| is_active(silence, at_ms));
        active.filter_map(|silence| silence["matchers"][0]["value"].as_str())
    }

    /// Handles a request.
    pub fn serve(&mut self, method: &str, url: &str, body: &[u8], now_ms: u64) -> Response {
        let addressed = |which| Some((which, url.strip_prefix(&url_of(which))?.strip_prefix("/api/v2/")?));
        let (which, rest) = (0..ALERTMANAGERS).find_map(addressed).expect("peers ask only our Alertmanagers");
        match self.outage_after(which, now_ms) {
            Some(Outage::Down) => Response::Refusal,
            Some(Outage::Hangs | Outage::Stalls) => Response::Nothing,
            outage => match (self.handle(which, method, rest, body, now_ms), outage) {
                (_, Some(_)) => Response::Nothing,
                (Some(answer), None) => Response::Answer(200, answer.to_string().into_bytes()),
                (None, None) => Response::Answer(404, Vec::new()),
            },
        }
    }

    fn handle(&mut self, which: usize, method: &str, target: &str, body: &[u8], now_ms: u64) -> Option<Value> {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        match (method, path.split_once('/').unwrap_or((path, ""))) {
            ("GET", ("status", "")) => {
                let uptime =
                    timestamp(self.started_at_ms[which].map_or(EPOCH_MS - 86_400_000, |at_ms| EPOCH_MS + at_ms));
                Some(json!({ "uptime": uptime, "versionInfo": {}, "cluster": {} }))
            }
            ("GET", ("alerts", "")) => Some(self.list_alerts(which, query, now_ms)),
            ("GET", ("silences", "")) => {
                Some(self.silences_of(which, now_ms).map(|it| with_status(it, now_ms)).collect())
            }
            ("GET", ("silence", id)) => self.silence(which, id, now_ms).map(|silence| with_status(silence, now_ms)),
            ("POST", ("silences", "")) => {
                let silence = serde_json::from_slice(body).expect("a silence is JSON");
                Some(json!({ "silenceID": self.store(which, silence, now_ms) }))
            }
            ("DELETE", ("silence", id)) => {
                let mut silence = self.silence(which, id, now_ms)?.clone();
                if is_active(&silence, now_ms) {
                    silence["endsAt"] = timestamp(EPOCH_MS + now_ms).into();
                    self.store(which, silence, now_ms);
                }
                Some(Value::Null)
            }
            _ => panic!("API v2 has no {method} {path}"),
        }
    }

    /// Each filter of a run selects alerts by their names alone.
    fn list_alerts(&self, which: usize, query: &str, now_ms: u64) -> Value {
        let is_empty = self.started_at_ms[which].is_some_and(|at_ms| now_ms < at_ms + EMPTY_MS);
        let scheduled = self.firing_at(now_ms).filter(|alert| !is_empty && alert.only_on.is_none_or(|on| on == which));
        let scheduled = scheduled.map(|&Firing { name, from_ms, .. }| {
            let received = Received { start_ms: from_ms, at_ms: now_ms - (now_ms - from_ms) % RESEND_MS };
            (name, ("since", from_ms.to_string()), received)
        });
        let of_prometheus =
            self.received[which].iter().map(|((name, node), received)| (*name, ("node", node.clone()), *received));
        let listed = scheduled
            .chain(of_prometheus)
            .filter(|(name, _, received)| query.contains(&name.to_string()) && now_ms < received.at_ms + LIFETIME_MS);
        let shown = listed.map(|(name, (label, value), received)| {
            let hides =
                |silence: &&Value| silence["matchers"][0]["value"] == value.as_str() && is_active(silence, now_ms);
            let ids: Vec<&Value> =
                self.silences_of(which, now_ms).filter(hides).map(|silence| &silence["id"]).collect();
            json!({
                "labels": { "alertname": name.to_string(), label: value },
                "status": { "silencedBy": ids },
                "startsAt": timestamp(EPOCH_MS + received.start_ms),
                "updatedAt": timestamp(EPOCH_MS + received.at_ms),
                "endsAt": timestamp(EPOCH_MS + received.at_ms + LIFETIME_MS),
            })
        });
        shown.collect()
    }

    /// The latest version that has reached this Alertmanager.
    fn silence(&self, which: usize, id: &str, now_ms: u64) -> Option<&Value> {
        let has_arrived =
            |version: &&SilenceVersion| version.origin == which || version.at_ms + self.gossip_ms <= now_ms;
        self.silences.get(id)?.iter().rfind(has_arrived).map(|version| &version.silence)
    }

    fn silences_of(&self, which: usize, now_ms: u64) -> impl Iterator<Item = &Value> {
        self.silences.keys().filter_map(move |id| self.silence(which, id, now_ms))
    }

    /// An expired silence can't be changed, and is replaced.
    fn store(&mut self, which: usize, mut silence: Value, now_ms: u64) -> String {
        let is_changeable = |id: &&str| self.silence(which, id, now_ms).is_some_and(|known| is_active(known, now_ms));
        let id = silence["id"].as_str().filter(is_changeable).map(str::to_owned);
        let id = id.unwrap_or_else(|| format!("silence-{}", self.silences.len()));
        silence["id"] = id.as_str().into();
        silence["updatedAt"] = timestamp(EPOCH_MS + now_ms).into();
        self.silences.entry(id.clone()).or_default().push(SilenceVersion { silence, origin: which, at_ms: now_ms });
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
