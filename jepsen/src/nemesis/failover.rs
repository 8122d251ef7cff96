//! Promotes a Redis replica with `CLUSTER FAILOVER`, without asking Rollcall.

use std::time::Duration;

use anyhow::Result;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;

use crate::hosts::Hosts;
use crate::nemesis::{Active, Begun, Effect, Injected};
use crate::redis::evidence::Condition;
use crate::redis::live::{ask, await_promotion, condition_of};

/// BOUND: Redis gives up a manual failover after 5 s.
const PROMOTED_WITHIN: Duration = Duration::from_secs(6);

/// Asks a replica that is in sync, and waits for the result.
pub async fn begin(hosts: &mut Hosts, random: &mut StdRng) -> Result<Begun> {
    let redis = hosts.redis()?;
    let Ok(_administration) = redis.administration.try_lock() else {
        return Ok(Begun::Skipped("a resharding runs".into()));
    };
    let mut members = redis.members();
    members.shuffle(random);
    for replica in members {
        if condition_of(replica.address).await != Condition::InSync
            || ask::<String>(replica.address, &["CLUSTER", "FAILOVER"]).await.is_err()
        {
            continue;
        }
        let promoted = tokio::time::timeout(PROMOTED_WITHIN, await_promotion(replica.address));
        if hosts.serve_reboots(promoted).await?.is_err() {
            return Ok(Begun::Indeterminate(format!("{} has not won its election", replica.name)));
        }
        let what = format!("failover to {}", replica.name);
        let active = Active::Done(Effect::seen("it became the primary"));
        return Ok(Begun::Installed(Injected { what, targets: vec![replica.name], active }));
    }
    Ok(Begun::Skipped("no replica can take over".into()))
}
