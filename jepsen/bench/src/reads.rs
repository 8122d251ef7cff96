//! Measures linearizable reads across all peers, compared with etcd.

use std::time::Duration;

use anyhow::Result;
use prost::Message as _;
use rollcall_proto::v1;

use crate::client::GROUP;
use crate::comparison::{Baseline, Comparison, Ratio};
use crate::drive::read_for;
use crate::etcd::Etcd;
use crate::limit::Limit::AtLeastTimes;
use crate::report::Findings;
use crate::rollcall::Rollcall;
use crate::row::Figure;
use crate::system::System;
use crate::times::median;

/// The number of clients, and the guard as a multiple of etcd's throughput.
const CLOSED_LOOPS: [(usize, f64); 2] = [(64, 1.0), (256, 1.1)];

/// Measures both systems alternately.
pub async fn measure(quick: bool) -> Result<Findings> {
    let (rounds, duration) = if quick { (1, Duration::from_secs(2)) } else { (3, Duration::from_secs(3)) };
    let (rollcall, etcd) = (Rollcall::start().await?, Etcd::start().await?);
    declare_group(&rollcall).await?;
    // Give etcd a value with the same bytes as Rollcall's response.
    let answer = rollcall.clients(1).await?[0].read().await?;
    etcd.store_group(answer.encode_to_vec()).await?;
    let mut found = Findings::default();
    for (clients, guard) in CLOSED_LOOPS {
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for _ in 0..rounds {
            ours.push(read_for(rollcall.clients(clients).await?, duration).await?.rate());
            theirs.push(read_for(etcd.clients(clients).await?, duration).await?.rate());
        }
        let comparison = Comparison::new(Baseline::Etcd, Ratio::AtLeast(guard), &ours, &theirs);
        let figure = Figure::new(
            format!("P2.reads.{clients}"),
            format!("linearizable reads, {clients} clients"),
            median(ours),
            "/s",
        );
        found.rows.push(figure.beside(median(theirs)).goal(AtLeastTimes(2.0)).guard(comparison));
    }
    Ok(found)
}

/// Creates the group that the clients read.
pub async fn declare_group(rollcall: &Rollcall) -> Result<()> {
    let policy = v1::Policy {
        max_unavailable: Some("1".to_owned()),
        min_healthy_time_ms: Some(30_000),
        primary_last: Some(true),
        ..Default::default()
    };
    let spec = v1::GroupSpec {
        name: GROUP.to_owned(),
        package: Some("acme/redis".to_owned()),
        config: Some("port = 6379\nmaxmemory = \"8gb\"\n".to_owned()),
        policy: Some(policy),
        ..Default::default()
    };
    rollcall.api.apply_group(spec).await
}
