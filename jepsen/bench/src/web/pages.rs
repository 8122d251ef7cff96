//! Keeps pages open, and reads their live updates continuously.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use reqwest::Response;
use tokio::sync::{broadcast, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::dashboard::{DASHBOARD_COUNT, Dashboard};
use super::events::PartParser;
use crate::fleet::node_name;
use crate::rollout::GROUP;

const VIEWS: [View; 5] = [View::Overview, View::Rollout, View::Nodes, View::Node, View::History];

pub const PAGE_COUNT: usize = DASHBOARD_COUNT * VIEWS.len();

/// BOUND: the wait for a page's first part.
const OPENS_WITHIN: Duration = Duration::from_secs(30);

/// BOUND: the parts of one page that a subscriber has not read.
const UNREAD_PARTS: usize = 1_024;

/// A view with live updates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum View {
    Overview,
    Rollout,
    Nodes,
    Node,
    History,
}

impl View {
    fn stream_path(self, node: &str) -> String {
        match self {
            Self::Overview => "live?view=overview".to_owned(),
            Self::Rollout => format!("live?view=rollout&group={GROUP}"),
            Self::Nodes => "live?view=nodes".to_owned(),
            Self::Node => format!("live?view=node&name={node}"),
            Self::History => "live?view=history".to_owned(),
        }
    }

    /// Whether the steps of all nodes change the view.
    fn follows_all_steps(self) -> bool {
        !matches!(self, Self::Nodes | Self::Node)
    }
}

/// One changed section of a page.
#[derive(Clone)]
pub struct Part {
    pub arrived_at: Instant,
    pub html: Arc<String>,
}

struct Page {
    view: View,
    part_count: watch::Receiver<usize>,
    parts: broadcast::Sender<Part>,
}

/// The open pages. Dropping it closes them.
pub struct Pages {
    pages: Vec<Page>,
    readers: JoinSet<Result<Infallible>>,
}

impl Pages {
    /// Opens each view on each dashboard, and waits for their first parts.
    pub async fn open(dashboards: &[Dashboard], nodes: usize) -> Result<Self> {
        let (mut pages, mut readers) = (Vec::new(), JoinSet::new());
        for (number, dashboard) in dashboards.iter().enumerate() {
            // A node from the first half has its step well before the rollout ends.
            let node = node_name(number * nodes / 2 / dashboards.len());
            for view in VIEWS {
                let stream = dashboard.get(&view.stream_path(&node)).await?;
                let ((counter, part_count), parts) = (watch::channel(0), broadcast::Sender::new(UNREAD_PARTS));
                let reader = read(stream, counter, parts.clone());
                readers.spawn(async move { reader.await.with_context(|| format!("the {view:?} page")) });
                pages.push(Page { view, part_count, parts });
            }
        }
        for Page { view, part_count, .. } in &mut pages {
            let first = timeout(OPENS_WITHIN, part_count.wait_for(|count| *count > 0)).await;
            ensure!(matches!(first, Ok(Ok(_))), "the {view:?} page gets no first part");
        }
        Ok(Self { pages, readers })
    }

    /// Subscribes to the later parts of each page that shows one of `views`.
    pub fn subscribe(&self, views: &[View]) -> Vec<(View, broadcast::Receiver<Part>)> {
        let chosen = self.pages.iter().filter(|page| views.contains(&page.view));
        chosen.map(|page| (page.view, page.parts.subscribe())).collect()
    }

    /// The number of parts that each page has got.
    pub fn part_counts(&self) -> Vec<usize> {
        self.pages.iter().map(|page| *page.part_count.borrow()).collect()
    }

    /// Fails if a stream has ended.
    pub fn ensure_open(&mut self) -> Result<()> {
        let Some(ended) = self.readers.try_join_next() else { return Ok(()) };
        let Err(error) = ended?;
        Err(error)
    }

    /// Checks the part counts from a rollout. Each page needs an update, and one in each half if it follows all steps.
    pub fn ensure_updated(&self, at_start: &[usize], at_half: &[usize], at_end: &[usize]) -> Result<()> {
        for (number, Page { view, .. }) in self.pages.iter().enumerate() {
            let (early, late) = (at_half[number] - at_start[number], at_end[number] - at_half[number]);
            let is_updated = if view.follows_all_steps() { early > 0 && late > 0 } else { early + late > 0 };
            ensure!(is_updated, "the {view:?} page got {early} parts in the rollout's first half, and then {late}");
        }
        Ok(())
    }
}

async fn read(
    mut stream: Response,
    counter: watch::Sender<usize>,
    parts: broadcast::Sender<Part>,
) -> Result<Infallible> {
    let mut parser = PartParser::default();
    while let Some(chunk) = stream.chunk().await? {
        let arrived_at = Instant::now();
        for html in parser.push(&chunk)? {
            counter.send_modify(|count| *count += 1);
            // A page may have no subscriber.
            let _ = parts.send(Part { arrived_at, html: Arc::new(html) });
        }
    }
    bail!("the stream has ended")
}
