//! `rollcall alertmanager test`: makes each kind of request that the leader makes.

use std::time::Duration;

use futures::future::join_all;
use rollcall_ident::{Millis, WallTime, escape_controls};
use rollcall_proto::v1;
use rollcall_rollout::Alerting;

use super::api::{Alertmanager, SilenceText, Status};
use super::{Alertmanagers, Heartbeat};
use crate::duties::outbound::Failed;
use crate::host::environment::wall_clock;
use crate::messages::matcher::Matcher;

/// BOUND: the version that an Alertmanager states.
const MAX_VERSION_CHARACTERS: usize = 40;

/// The test's silence ends by itself after this time.
const SILENCE_TIME: Millis = Millis::from_secs(60);

/// BOUND: the wait for a silence to reach the others. Beside an Alertmanager that hangs, it still fits the CLI's ten seconds.
const GOSSIP_WAIT: Duration = Duration::from_secs(3);

/// Alertmanager's own default.
const GOSSIP_INTERVAL: Duration = Duration::from_millis(200);

/// A smaller difference between two clocks may be the time that the requests took.
const CLOCK_TOLERANCE: Millis = Millis::from_secs(10);

/// An Alertmanager that has answered, and has the test's silence.
struct Trial<'a> {
    alertmanager: &'a Alertmanager,
    status: Status,
    silence_id: String,
    lacks_heartbeat: bool,
    /// Its answers' `Date` and this peer's clock, just before the silence was made.
    stated_time: WallTime,
    peer_time: WallTime,
}

/// Tests all Alertmanagers at once.
///
/// # Errors
/// This peer can't decrypt the credentials.
pub async fn try_all(alertmanagers: &Alertmanagers, alerting: &Alerting) -> Result<Vec<v1::AlertmanagerTest>, String> {
    let all = alertmanagers.all().await?;
    let begun = join_all(all.iter().map(|alertmanager| Trial::begin(alertmanager, &alerting.heartbeat))).await;
    let answering: Vec<&Alertmanager> = begun.iter().flatten().map(|trial| trial.alertmanager).collect();
    let answering = answering.as_slice();
    let results = all.iter().zip(begun).map(|(alertmanager, trial)| async move {
        match trial {
            Ok(trial) => trial.finish(answering, alerting).await,
            Err(problem) => v1::AlertmanagerTest { url: alertmanager.url.clone(), problem, ..Default::default() },
        }
    });
    Ok(join_all(results).await)
}

impl<'a> Trial<'a> {
    async fn begin(alertmanager: &'a Alertmanager, heartbeat: &str) -> Result<Self, String> {
        let status = alertmanager.status().await.map_err(|failed| failed.to_string())?;
        let matchers = [Matcher {
            name: "alertname".to_owned(),
            value: "RollcallConnectionTest".to_owned(),
            is_regex: false,
            is_equal: true,
        }];
        let heartbeat = Heartbeat::parse(heartbeat)?;
        let filters = heartbeat.as_ref().map_or_else(|| vec![matchers[0].to_filter()], |named| named.filters.clone());
        let alerts = alertmanager.alerts(&filters).await.map_err(|failed| format!("it lists no alerts: {failed}"))?;
        let lacks_heartbeat = heartbeat.is_some_and(|named| !alerts.iter().any(|alert| named.matches(alert)));

        let stated_time = alertmanager.now().await.map_err(|failed| failed.to_string())?;
        let peer_time = wall_clock();
        let text = SilenceText { matchers: &matchers, created_by: "rollcall", comment: "rollcall alertmanager test" };
        let made = alertmanager.put_silence(&text, None, WallTime(stated_time.0 + SILENCE_TIME.0)).await;
        let silence_id = made.map_err(|failed| describe_refused_silence(&failed))?;
        Ok(Self { alertmanager, status, silence_id, lacks_heartbeat, stated_time, peer_time })
    }

    /// Expires the silence, whatever else has failed.
    async fn finish(self, answering: &[&Alertmanager], alerting: &Alerting) -> v1::AlertmanagerTest {
        let (stored, gossip_warning) =
            tokio::join!(self.alertmanager.silence(&self.silence_id), self.gossip_warning(answering));
        let expired = self.alertmanager.expire_silence(&self.silence_id).await;
        let own_time = stored.as_ref().ok().and_then(|silence| silence.as_ref()?.changed_at());
        let problems = [
            self.lacks_heartbeat.then(|| {
                format!("it lacks the heartbeat {}, so Prometheus may be down or may not send it", alerting.heartbeat)
            }),
            stored.err().map(|failed| format!("it shows no silence: {failed}")),
            expired.err().map(|failed| format!("it expires no silence: {failed}")),
        ];
        let warnings = [
            uptime_warning(self.status.uptime, alerting.settings.min_uptime),
            gossip_warning,
            self.clock_warning(own_time.unwrap_or(self.stated_time)),
        ];
        v1::AlertmanagerTest {
            url: self.alertmanager.url.clone(),
            problem: problems.into_iter().flatten().collect::<Vec<_>>().join("; "),
            version: escape_controls(&self.status.version).chars().take(MAX_VERSION_CHARACTERS).collect(),
            uptime_ms: self.status.uptime.unwrap_or_default().0,
            lacks_uptime: self.status.uptime.is_none(),
            warnings: warnings.into_iter().flatten().collect(),
        }
    }

    async fn gossip_warning(&self, answering: &[&Alertmanager]) -> Option<String> {
        let mut others = answering.to_vec();
        others.retain(|other| other.url != self.alertmanager.url);
        let arrivals = join_all(others.iter().map(|other| gets_silence(other, &self.silence_id))).await;
        let missed = others.iter().zip(arrivals).filter(|(_, has_arrived)| !has_arrived);
        let urls = missed.map(|(other, _)| other.url.as_str()).collect::<Vec<_>>().join(", ");
        let is_apart = self.status.member_count < answering.len();
        let cause = if is_apart { ": it is not in one cluster with the others" } else { "" };
        (!urls.is_empty())
            .then(|| format!("its silence does not reach {urls} within {} s{cause}", GOSSIP_WAIT.as_secs()))
    }

    /// The leader sets a silence's end by the `Date` of one Alertmanager, and each ends it by its own clock.
    fn clock_warning(&self, own_time: WallTime) -> Option<String> {
        let references = [
            (self.peer_time, "this peer's"),
            (self.stated_time, "the Date header of its answers, which a proxy may set"),
        ];
        let (time, reference) =
            references.into_iter().find(|(time, _)| time.0.abs_diff(own_time.0) > CLOCK_TOLERANCE.0)?;
        let offset = Millis::from_secs((time.0.abs_diff(own_time.0) + 500) / 1_000);
        let side = if own_time < time { "behind" } else { "ahead of" };
        Some(format!("its clock is {offset} {side} {reference}, so a silence can end that much too late or too early"))
    }
}

async fn gets_silence(alertmanager: &Alertmanager, id: &str) -> bool {
    let arrival = async {
        while !matches!(alertmanager.silence(id).await, Ok(Some(_))) {
            tokio::time::sleep(GOSSIP_INTERVAL).await;
        }
    };
    tokio::time::timeout(GOSSIP_WAIT, arrival).await.is_ok()
}

fn describe_refused_silence(failed: &Failed) -> String {
    let has_ended = failed.words.contains("in the past");
    let cause =
        if has_ended { "; its clock is ahead of the Date header of its answers, which a proxy may set" } else { "" };
    format!("it takes no silence: {failed}{cause}")
}

fn uptime_warning(uptime: Option<Millis>, minimum: Millis) -> Option<String> {
    match uptime {
        Some(uptime) => (uptime < minimum).then(|| format!("its alerts count once it has run for {minimum}")),
        None => (minimum.0 > 0).then(|| {
            "it states no uptime, so its alerts count only after `rollcall alertmanager set --min-uptime 0s`".to_owned()
        }),
    }
}
