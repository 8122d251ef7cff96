//! `rollcall alertmanager test`: makes each kind of request that the leader makes.

use futures::future::join_all;
use rollcall_ident::{Millis, WallTime, escape_controls};
use rollcall_proto::v1;

use super::Alertmanagers;
use super::api::{Alertmanager, SilenceText, Status};
use super::matcher::Matcher;
use crate::outbound::Failed;

/// BOUND: the version that an Alertmanager states.
const MAX_VERSION_CHARACTERS: usize = 40;

/// The test's silence ends by itself after this time.
const SILENCE_TIME: Millis = Millis::from_secs(60);

/// Tests all Alertmanagers at once.
///
/// # Errors
/// This peer can't decrypt the credentials.
pub async fn try_all(alertmanagers: &Alertmanagers, min_uptime: Millis) -> Result<Vec<v1::AlertmanagerTest>, String> {
    let all = alertmanagers.all().await?;
    let outcomes = join_all(all.iter().map(try_one)).await;
    let answering = outcomes.iter().flatten().count();
    let result = |(alertmanager, outcome): (&Alertmanager, Result<Status, String>)| {
        let url = alertmanager.url.clone();
        let Status { version, uptime, member_count } = match outcome {
            Ok(status) => status,
            Err(problem) => return v1::AlertmanagerTest { url, problem, ..Default::default() },
        };
        let young = (uptime < min_uptime).then(|| format!("its alerts count once it has run for {min_uptime}"));
        let alone = (member_count < answering)
            .then(|| "it is not in one cluster with the others, so it lacks their silences".to_owned());
        let version = escape_controls(&version).chars().take(MAX_VERSION_CHARACTERS).collect();
        let warnings = young.into_iter().chain(alone).collect();
        v1::AlertmanagerTest { url, problem: String::new(), version, uptime_ms: uptime.0, warnings }
    };
    Ok(all.iter().zip(outcomes).map(result).collect())
}

async fn try_one(alertmanager: &Alertmanager) -> Result<Status, String> {
    let during = |what: &'static str| move |failed: Failed| format!("{what}{failed}");
    let status = alertmanager.status().await.map_err(during(""))?;
    let (name, value) = ("alertname".to_owned(), "RollcallConnectionTest".to_owned());
    let matchers = [Matcher { name, value, is_regex: false, is_equal: true }];
    alertmanager.alerts(&[matchers[0].to_filter()]).await.map_err(during("it lists no alerts: "))?;
    let text = SilenceText { matchers: &matchers, created_by: "rollcall", comment: "rollcall alertmanager test" };
    let end = WallTime(alertmanager.now().await.map_err(during(""))?.0 + SILENCE_TIME.0);
    let id = alertmanager.put_silence(&text, None, end).await.map_err(during("it takes no silence: "))?;
    alertmanager.expire_silence(&id).await.map_err(during("it expires no silence: "))?;
    Ok(status)
}
