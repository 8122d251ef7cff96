//! Measures the size of each view, and the time until its last byte.

use std::time::Instant;

use anyhow::{Context, Result, ensure};

use super::dashboard::Dashboard;
use crate::fleet::node_name;
use crate::limit::Limit::AtMost;
use crate::rollout::GROUP;
use crate::row::{Figure, Row, number};
use crate::times::Times;

const SAMPLE_COUNT: usize = 5;

/// The start of each simulated node's name.
const ANY_NODE: &str = "node-0";

/// The start of each set's name.
const ANY_SET: &str = "orders-";

/// The answers for one view.
struct Samples {
    path: String,
    most_bytes: usize,
    times: Times,
}

/// Requests each view several times. The rollout must be near its start.
pub async fn measure(dashboard: &Dashboard, nodes: usize) -> Result<Vec<Row>> {
    let (node, rollout) = (node_name(0), format!("rollout?group={GROUP}"));
    let views: [(&str, &[&str]); 9] = [
        // This view is first, because it is empty once half of the steps have begun.
        (&format!("{rollout}&standing=queued&from={}", nodes / 2), &[GROUP, ANY_NODE]),
        ("", &[GROUP]),
        (&rollout, &[GROUP, ANY_NODE]),
        (&format!("{rollout}&by=set"), &[GROUP, ANY_SET]),
        ("nodes", &[ANY_NODE]),
        ("nodes?name=99", &[&node_name(99)]),
        (&format!("node?name={node}"), &[&node]),
        ("history", &[ANY_NODE]),
        (&format!("history?node={node}"), &[&node]),
    ];
    let mut all = Vec::new();
    for (path, names) in views {
        all.push(sample(dashboard, path, names).await.with_context(|| format!("the view /{path}"))?);
    }
    let slowest_at = |percent| all.iter().max_by_key(|view| view.times.percentile(percent)).context("there is no view");
    let largest = all.iter().max_by_key(|view| view.most_bytes).context("there is no view")?;
    let slowest = slowest_at(50.0)?;
    let worst = slowest_at(100.0)?;
    let worst_ms = number(worst.times.percentile_ms(100.0));
    Ok(vec![
        Figure::new("P12.size", format!("largest view of {nodes} nodes"), largest.most_bytes as f64 / 1024.0, "KiB")
            .goal(AtMost(200.0))
            .note(format!("/{}", largest.path))
            .advise(AtMost(60.0)),
        Figure::new("P12.time", format!("slowest view of {nodes} nodes, p50"), slowest.times.percentile_ms(50.0), "ms")
            .goal(AtMost(200.0))
            .note(format!("/{}; slowest sample {worst_ms} ms, /{}", slowest.path, worst.path))
            .advise(AtMost(200.0)),
    ])
}

/// Fails unless each answer contains all of `names`.
async fn sample(dashboard: &Dashboard, path: &str, names: &[&str]) -> Result<Samples> {
    let (mut most_bytes, mut times) = (0, Vec::new());
    for _ in 0..SAMPLE_COUNT {
        let asked_at = Instant::now();
        let body = dashboard.get(path).await?.bytes().await?;
        times.push(asked_at.elapsed());
        most_bytes = most_bytes.max(body.len());
        let html = str::from_utf8(&body)?;
        for name in names {
            ensure!(html.contains(name), "the answer does not contain {name}");
        }
    }
    Ok(Samples { path: path.to_owned(), most_bytes, times: Times::new(times) })
}
