//! The requests of one round to one Alertmanager.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use futures::{StreamExt as _, stream};
use rollcall_ident::{Millis, WallTime};
use rollcall_rollout::{Alerting, Planted, is_planted};
use tokio::time::{Instant, timeout};

use super::Heartbeat;
use super::api::{Alertmanager, FiringAlert};
use super::text::key_of;
use crate::duties::outbound::Failed;
use crate::host::environment::wall_clock;

/// BOUND: all requests of one round. A slow Alertmanager must not hold the answers of the others back.
const LONGEST_ROUND: Duration = Duration::from_secs(7);

/// BOUND: the requests that one Alertmanager has at a time.
const PARALLEL_REQUESTS: usize = 4;

/// BOUND: the silences that one round looks up one by one. For more, it reads the list of all.
const MAX_SINGLE_LOOKUPS: usize = 8;

/// How far the times of one receipt may differ. Mimir answers from any of its replicas, and each has its own `updatedAt`.
const REPLICA_SKEW: Millis = Millis::from_secs(5);

/// For the id of each silence that hides an alert, whether this cluster has made it.
pub(super) type Authorship = BTreeMap<String, bool>;

/// What the leader asks each Alertmanager.
pub(super) struct Question<'a> {
    pub alerting: &'a Alerting,
    pub heartbeat: Option<&'a Heartbeat>,
    /// The filters of each request for alerts.
    pub queries: BTreeSet<Vec<String>>,
    /// The `createdBy` of this cluster's silences.
    pub author: &'a str,
    /// From the last round.
    pub authorship: &'a Authorship,
}

/// What one Alertmanager has answered.
pub(super) struct Answer {
    /// The alerts for each list of filters, without the heartbeat.
    pub alerts: BTreeMap<Vec<String>, Result<Vec<FiringAlert>, String>>,
    pub authorship: Authorship,
    /// The alerts that are the heartbeat, by key.
    pub heartbeats: BTreeMap<String, Receipt>,
    /// Why it may lack alerts.
    pub gap: Option<String>,
    /// Its own time and the leader's, at the same moment.
    pub own_time: WallTime,
    pub leader_time: WallTime,
}

/// When an Alertmanager has last received an alert, and until when that lasts.
#[derive(Clone, Copy)]
pub(super) struct Receipt {
    at: WallTime,
    pub end: Option<WallTime>,
}

impl Receipt {
    pub fn of(alert: &FiringAlert) -> Self {
        Self { at: alert.received_at().unwrap_or_default(), end: alert.end() }
    }

    /// Whether the sender has sent the alert again since `earlier`. Prometheus moves its end each time.
    pub fn repeats(self, earlier: Self) -> bool {
        self.at != earlier.at && (self.end > earlier.end || self.at.0 > earlier.at.0 + REPLICA_SKEW.0)
    }
}

impl Answer {
    /// Whether a silence that this cluster has not made hides the alert.
    pub fn is_silenced_by_others(&self, alert: &FiringAlert) -> bool {
        alert.silence_ids().iter().any(|id| self.authorship.get(id) != Some(&true))
    }

    /// When the alert began, by the leader's clock.
    pub fn start_of(&self, alert: &FiringAlert) -> Option<WallTime> {
        let age_ms = self.own_time.0.saturating_sub(alert.start()?.0);
        Some(WallTime(self.leader_time.0.saturating_sub(age_ms)))
    }
}

impl Question<'_> {
    /// # Errors
    /// It does not answer in time.
    pub async fn put_to(&self, alertmanager: &Alertmanager) -> Result<Answer, String> {
        match timeout(LONGEST_ROUND, self.send_requests(alertmanager)).await {
            Ok(answer) => answer.map_err(|failed| alertmanager.describe(&failed)),
            Err(_) => Err(format!("{}: its answers are not complete within {LONGEST_ROUND:?}", alertmanager.url)),
        }
    }

    /// ORDER: the heartbeat is read before the alerts, so that these are at least as new. The uptime is read after them, so
    /// that a restart in between can't pass an empty list.
    async fn send_requests(&self, alertmanager: &Alertmanager) -> Result<Answer, Failed> {
        let began = Instant::now();
        let heartbeats = self.read_heartbeats(alertmanager).await?;
        let mut pending = stream::iter(self.queries.clone())
            .map(|filters| async move { (alertmanager.alerts(&filters).await, filters) })
            .buffered(PARALLEL_REQUESTS);
        let mut alerts = BTreeMap::new();
        let mut silence_ids = BTreeSet::new();
        while let Some((mut answer, filters)) = pending.next().await {
            match &mut answer {
                Ok(list) => {
                    list.retain(|alert| !self.heartbeat.is_some_and(|heartbeat| heartbeat.matches(alert)));
                    silence_ids.extend(list.iter().flat_map(FiringAlert::silence_ids).cloned());
                }
                // One that is down would let every further request time out.
                Err(failed) if failed.status.is_none() => drop(alertmanager.status().await?),
                Err(_) => {}
            }
            alerts.insert(filters, answer.map_err(|failed| alertmanager.describe(&failed)));
        }
        let authorship = self.read_authorship(alertmanager, silence_ids).await?;
        let uptime = alertmanager.status().await?.uptime;
        let gap =
            self.gap(uptime, began.elapsed(), !heartbeats.is_empty()).map(|gap| format!("{}: {gap}", alertmanager.url));
        let own_time = alertmanager.now().await?;
        Ok(Answer { alerts, authorship, heartbeats, gap, own_time, leader_time: wall_clock() })
    }

    async fn read_heartbeats(&self, alertmanager: &Alertmanager) -> Result<BTreeMap<String, Receipt>, Failed> {
        let Some(heartbeat) = self.heartbeat else { return Ok(BTreeMap::new()) };
        let alerts = alertmanager.alerts(&heartbeat.filters).await?;
        let beats = alerts.iter().filter(|alert| heartbeat.matches(alert));
        Ok(beats.map(|alert| (key_of(alert), Receipt::of(alert))).collect())
    }

    /// An Alertmanager may still have a silence that this leader has expired elsewhere, or that an earlier one has made.
    async fn read_authorship(&self, alertmanager: &Alertmanager, ids: BTreeSet<String>) -> Result<Authorship, Failed> {
        let unknown: Vec<&String> = ids.iter().filter(|id| !self.authorship.contains_key(*id)).collect();
        let mut looked_up = None;
        if unknown.len() <= MAX_SINGLE_LOOKUPS {
            let outcomes = join_all(unknown.iter().map(|id| alertmanager.silence(id))).await;
            looked_up = outcomes.into_iter().map(|outcome| outcome.ok().flatten()).collect();
        }
        let stored = match looked_up {
            Some(stored) => stored,
            None => alertmanager.silences().await?,
        };
        let own = stored.into_iter().filter(|silence| silence.created_by == self.author);
        let own: BTreeSet<String> = own.map(|silence| silence.id).collect();
        Ok(ids.iter().map(|id| (id.clone(), own.contains(id) || self.authorship.get(id) == Some(&true))).collect())
    }

    fn gap(&self, uptime: Option<Millis>, round_time: Duration, has_heartbeat: bool) -> Option<String> {
        let min_uptime = self.alerting.settings.min_uptime;
        let uptime_before_ms = u128::from(uptime.unwrap_or_default().0).saturating_sub(round_time.as_millis());
        if uptime_before_ms < u128::from(min_uptime.0) {
            return Some(match uptime {
                Some(_) => format!("it has run for less than {min_uptime}, so it may lack alerts"),
                None => "it states no uptime; `rollcall alertmanager set --min-uptime 0s` accepts that".to_owned(),
            });
        }
        let is_missing = self.heartbeat.is_some() && !has_heartbeat && !is_planted(Planted::HeartbeatIgnored);
        is_missing.then(|| format!("it lacks the heartbeat {}, so Prometheus may be down", self.alerting.heartbeat))
    }
}
