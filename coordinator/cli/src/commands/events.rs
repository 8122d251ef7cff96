//! `rollcall events`: lists and follows events.
//!
//! Peers select events by revision, group and node. This file selects by time, and by node again, because a peer of 0.7
//! ignores that filter.

use clap::Args;
use jiff::Timestamp;
use rollcall_ident::GroupName;
use rollcall_proto::v1;
use tokio_stream::StreamExt as _;
use tonic::Streaming;
use tracing::debug;

use crate::display::view::{EventView, List};
use crate::input::args::{Format, ReadArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::when::Since;
use crate::remote::app::App;
use crate::remote::client::{WATCH_GRACE, clusters, events, has_no_leader, is_compacted};

/// BOUND: one page.
const PAGE: u32 = 500;

/// How many revisions the search for recent events goes back at first. Each further try goes back eight times as far.
const FIRST_LOOKBACK: u64 = 256;

/// Show events, oldest first
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall events --last 5
  rollcall events --since 10m --node redis-3
  rollcall events --group redis.default
  rollcall events --follow --since 1042 -o json

--follow goes on at another peer without gaps or duplicates. A script that polls passes the
`revision` of each listing to the next --since. The wording of an event may change, so a script
should read its `causes`.")]
pub struct EventsArgs {
    /// Keep printing new events
    #[arg(long, short)]
    pub follow: bool,
    /// Start after a revision (1042), a duration ago (10m), or at a time (2026-12-01T02:00:00Z; UTC without an offset)
    #[arg(long, value_name = "REVISION|TIME")]
    pub since: Option<Since>,

    /// Only events of this node, by name or id
    #[arg(long, value_name = "NODE")]
    pub node: Option<String>,

    /// Only events of this group
    #[arg(long, value_name = "GROUP", value_parser = crate::input::args::parse_group)]
    pub group: Option<GroupName>,
    /// Print only the oldest N
    #[arg(long, value_name = "N", conflicts_with = "follow")]
    pub limit: Option<usize>,

    /// Print only the newest N
    #[arg(long, value_name = "N", conflicts_with = "limit")]
    pub last: Option<usize>,
}

/// Selects events. The default selects all.
#[derive(Debug, Default)]
pub struct Filter {
    group: String,
    node: Option<String>,
    not_before: Option<Timestamp>,
}

impl Filter {
    /// A search by time needs the events of all nodes. It ends at the first that is too old.
    fn request(&self, since_revision: u64) -> v1::ListEventsRequest {
        let node = self.node.clone().filter(|_| self.not_before.is_none()).unwrap_or_default();
        v1::ListEventsRequest { since_revision, group: self.group.clone(), node, ..Default::default() }
    }

    fn accepts(&self, event: &v1::Event) -> bool {
        !self.is_too_old(event)
            && self.node.as_ref().is_none_or(|node| [&event.node_name, &event.node_id].contains(&node))
    }

    fn is_too_old(&self, event: &v1::Event) -> bool {
        let at = event.at.and_then(|at| at.wall_time).and_then(|at| Timestamp::new(at.seconds, at.nanos).ok());
        at.zip(self.not_before).is_some_and(|(at, not_before)| at < not_before)
    }
}

/// Runs the command.
pub async fn run(args: EventsArgs, app: &App) -> Outcome {
    let (since, not_before) = match args.since.unwrap_or(Since::Revision(0)) {
        Since::Revision(revision) => (revision, None),
        Since::Time(time) => (0, Some(time)),
    };
    let filter =
        Filter { group: args.group.map(|group| group.to_string()).unwrap_or_default(), node: args.node, not_before };
    let limit = args.limit.unwrap_or(usize::MAX);
    let mut list = if args.last.is_some() || not_before.is_some() {
        fetch_recent(since, &filter, args.last.unwrap_or(usize::MAX), app).await?
    } else if args.follow {
        List { revision: since, items: Vec::new() }
    } else {
        fetch(since, &filter, limit, app).await?.0
    };
    if !args.follow {
        truncate(&mut list, limit, app.output.format());
        app.output.show(&list)?;
        return Ok(Exit::Done);
    }
    for event in &list.items {
        app.output.show_next(event)?;
    }
    let watching = follow(list.revision, filter, app);
    match app.config.watch_timeout {
        // The user asked for the events of this period, so reaching its end is a success.
        Some(limit) => tokio::time::timeout(limit + WATCH_GRACE, watching).await.unwrap_or(Ok(Exit::Done)),
        None => watching.await,
    }
}

/// The last revision before the events since this time.
pub async fn revision_before(time: Timestamp, app: &App) -> Result<u64, Failure> {
    let recent = search_recent(0, &Filter { not_before: Some(time), ..Filter::default() }, usize::MAX, app).await?;
    Ok(recent.items.first().map_or(recent.revision, |first| first.revision.saturating_sub(1)))
}

/// Reads whole pages until it has `wanted` events. Also returns whether it passed an event that was too old.
async fn fetch(since: u64, filter: &Filter, wanted: usize, app: &App) -> Result<(List<EventView>, bool), Failure> {
    let mut list = List { revision: since, items: Vec::new() };
    let mut passed_older = false;
    while list.items.len() < wanted {
        let page = list_page(v1::ListEventsRequest { limit: PAGE, ..filter.request(list.revision) }, app).await?;
        passed_older |= page.events.iter().any(|event| filter.is_too_old(event));
        list.items.extend(page.events.into_iter().filter(|event| filter.accepts(event)).map(EventView::from));
        if page.revision <= list.revision {
            break;
        }
        list.revision = page.revision;
    }
    Ok((list, passed_older))
}

async fn list_page(request: v1::ListEventsRequest, app: &App) -> Result<v1::ListEventsResponse, Failure> {
    app.client.call(request, async |channel, request| events(channel).list(request).await).await
}

/// Returns the newest `count` events.
async fn fetch_recent(since: u64, filter: &Filter, count: usize, app: &App) -> Result<List<EventView>, Failure> {
    if filter.not_before.is_none() {
        let last = u32::try_from(count.max(1)).unwrap_or(u32::MAX);
        let page = list_page(v1::ListEventsRequest { last, limit: 1, ..filter.request(since) }, app).await;
        // A peer of 0.7 does not say where they begin. It also refuses a compacted revision that they don't need.
        let start = match page {
            Err(failure) if is_compacted(&failure) => None,
            page => page?.since_revision,
        };
        if let Some(start) = start {
            let mut list = fetch(start, filter, usize::MAX, app).await?.0;
            list.items.drain(..list.items.len().saturating_sub(count));
            return Ok(list);
        }
    }
    search_recent(since, filter, count, app).await
}

/// Starts further and further back, until it has `count` events or has passed one that is too old.
async fn search_recent(since: u64, filter: &Filter, count: usize, app: &App) -> Result<List<EventView>, Failure> {
    let request = v1::ClusterStatusRequest { options: Some(v1::ReadOptions { stale: true }) };
    let status = app.client.call(request, async |channel, request| clusters(channel).status(request).await).await?;
    let mut lookback = FIRST_LOOKBACK;
    loop {
        let start = status.revision.saturating_sub(lookback).max(since);
        match fetch(start, filter, usize::MAX, app).await {
            Ok((mut list, passed_older)) if start == since || passed_older || list.items.len() >= count => {
                if filter.not_before.is_some()
                    && !passed_older
                    && list.items.len() < count
                    && has_lost_events(app).await
                {
                    app.output.note("incomplete: the cluster may have dropped the first of these events");
                }
                list.items.drain(..list.items.len().saturating_sub(count));
                return Ok(list);
            }
            Ok(_) => lookback = lookback.saturating_mul(8),
            Err(failure) if is_compacted(&failure) && start > since => lookback = u64::MAX,
            Err(failure) => return Err(failure),
        }
    }
}

async fn has_lost_events(app: &App) -> bool {
    let oldest = list_page(v1::ListEventsRequest { since_revision: 1, limit: 1, ..Default::default() }, app).await;
    oldest.is_err_and(|failure| is_compacted(&failure))
}

/// Keeps the oldest `limit` events, and lowers the revision so that a reader who resumes from it misses nothing.
///
/// One revision can have several events. Programs always get all events of the first revision, or they could never get
/// past it.
fn truncate(list: &mut List<EventView>, limit: usize, format: Format) {
    let of_first_revision = list.items.iter().take_while(|event| event.revision == list.items[0].revision).count();
    let count = if format == Format::Table || limit == 0 { limit } else { limit.max(of_first_revision) };
    if let Some(first_omitted) = list.items.get(count) {
        list.revision = first_omitted.revision.saturating_sub(1);
        list.items.truncate(count);
    }
}

/// Prints events as they arrive. If a stream breaks, it resumes at another peer from the last complete revision, so no
/// event is lost or repeated. It skips peers that have compacted that revision.
pub async fn follow(mut since: u64, filter: Filter, app: &App) -> Outcome {
    let mut refused_in_a_row = 0;
    let mut awaits_leader = false;
    let mut has_named_peers = false;
    loop {
        match follow_one(&mut since, &mut awaits_leader, &filter, app).await {
            Ok(()) => (refused_in_a_row, has_named_peers) = (0, false),
            Err(failure) if is_compacted(&failure) => {
                refused_in_a_row += 1;
                if refused_in_a_row >= app.client.addresses().count() {
                    return Err(failure);
                }
            }
            // A secure peer that has had no leader for long refuses a new stream.
            Err(failure @ (Failure::Unreachable(_) | Failure::TimedOut(_))) if awaits_leader => {
                if !std::mem::replace(&mut has_named_peers, true) {
                    app.output.note(&format!("{failure}\nno events arrive until one of these peers has a leader"));
                }
            }
            Err(failure) => return Err(failure),
        }
        debug!(since, "the stream of events ended; going on at another peer");
        app.client.prefer_another();
        tokio::time::sleep(crate::remote::client::RECONNECT_AFTER).await;
    }
}

/// Follows one peer until its stream breaks, and advances `since`. `awaits_leader` is set from the loss of the leader until
/// the next news.
async fn follow_one(since: &mut u64, awaits_leader: &mut bool, filter: &Filter, app: &App) -> Result<(), Failure> {
    let request = v1::WatchEventsRequest { since_revision: *since, group: filter.group.clone() };
    let mut stream: Streaming<v1::WatchEventsResponse> =
        app.client.call(request, async |channel, request| events(channel).watch(request).await).await?;
    while let Some(message) = stream.next().await {
        let message = match message {
            Ok(message) => message,
            Err(status) => {
                if has_no_leader(&status) && !std::mem::replace(awaits_leader, true) {
                    app.output.note("the peer reaches no leader; looking for one that does");
                }
                return crate::remote::client::refusal_of_stream(status);
            }
        };
        *awaits_leader &= message.revision <= *since;
        let is_about_peers = message.events.iter().any(|event| event.kind.starts_with("peer_"));
        for event in message.events.into_iter().filter(|event| filter.accepts(event)) {
            app.output.show_next(&EventView::from(event))?;
        }
        *since = (*since).max(message.revision);
        if is_about_peers && app.client.context().is_some() {
            // A login learns the peers only from the beginning of an answer. If this call fails, so does the stream.
            let _ = crate::remote::peers::fetch_status(&ReadArgs::default(), app).await;
        }
    }
    Ok(())
}
