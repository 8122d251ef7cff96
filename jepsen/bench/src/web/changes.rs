//! Measures how soon the reason of a pause shows on open pages.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use rollcall_harness::api::{Api, channel};
use rollcall_proto::v1;
use rollcall_proto::v1::rollout_service_client::RolloutServiceClient;
use tokio::sync::broadcast;
use tokio::time::timeout;
use tonic::transport::Channel;

use super::pages::{PAGE_COUNT, Pages, Part, View};
use super::progress::Progress;
use crate::limit::Limit::AtMost;
use crate::rollcall::Rollcall;
use crate::rollout::GROUP;
use crate::row::{Figure, Row, number};
use crate::system::System;
use crate::times::Times;

const PAUSE_COUNT: usize = 5;

/// BOUND: the wait for a reason on one page.
const SHOWS_WITHIN: Duration = Duration::from_secs(10);

/// Pauses and resumes the group's rollout.
pub struct Operator {
    api: Api,
    rollouts: RolloutServiceClient<Channel>,
}

impl Operator {
    pub fn new(rollcall: &Rollcall) -> Result<Self> {
        let channel = channel(&rollcall.addresses()[0], Some(&rollcall.admin()?.connector()?))?;
        Ok(Self { api: rollcall.api.clone(), rollouts: RolloutServiceClient::new(channel) })
    }

    /// Pauses the running rollout several times. It runs some steps before each pause.
    pub async fn measure_changes(&mut self, pages: &mut Pages, progress: &mut Progress) -> Result<Row> {
        let rollout_id = self.api.rollout(GROUP, "").await?.rollout.context("the group has no rollout")?.rollout_id;
        let mut delays = Vec::new();
        for pause in 0..PAUSE_COUNT {
            progress.advance().await?;
            let delay = self.pause_until_shown(&rollout_id, &format!("bench-pause-{pause}"), pages).await;
            pages.ensure_open()?;
            delays.push(delay?);
            self.api.resume_rollout(&rollout_id).await?;
        }
        let delays = Times::new(delays);
        let what = format!("longest time until a pause shows, with {PAGE_COUNT} open pages");
        Ok(Figure::new("P12.change", what, delays.percentile_ms(100.0), "ms")
            .goal(AtMost(1_000.0))
            .note(format!("median of {PAUSE_COUNT}: {} ms", number(delays.percentile_ms(50.0))))
            .advise(AtMost(800.0)))
    }

    /// Returns the time from the answer to the pause until all overview and rollout pages have the reason.
    async fn pause_until_shown(&mut self, rollout_id: &str, reason: &str, pages: &Pages) -> Result<Duration> {
        let subscriptions = pages.subscribe(&[View::Overview, View::Rollout]);
        let options = Some(v1::WriteOptions { reason: reason.to_owned(), ..Default::default() });
        let request = v1::RolloutVerbRequest { rollout_id: rollout_id.to_owned(), options, ..Default::default() };
        self.rollouts.pause(request).await.context("the pause")?;
        let (paused_at, mut longest) = (Instant::now(), Duration::ZERO);
        for (view, parts) in subscriptions {
            let arrival = timeout(SHOWS_WITHIN, await_text(parts, reason)).await;
            let arrived_at = arrival.with_context(|| format!("the {view:?} page does not show {reason}"))??;
            longest = longest.max(arrived_at.saturating_duration_since(paused_at));
        }
        Ok(longest)
    }
}

/// Returns the arrival time of the first part that contains `text`.
async fn await_text(mut parts: broadcast::Receiver<Part>, text: &str) -> Result<Instant> {
    loop {
        let part = parts.recv().await?;
        if part.html.contains(text) {
            return Ok(part.arrived_at);
        }
    }
}
