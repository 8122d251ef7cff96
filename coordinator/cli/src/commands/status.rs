//! `rollcall status`: the concerns, then the groups and the peers.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use clap::Args;
use rollcall_ident::GroupName;
use rollcall_proto::v1;
use rollcall_proto::v1::view::Content;
use rollcall_proto::v1::view_request::Query;

use crate::display::view::{At, ConcernView, StatusView};
use crate::flows::live::{StatusScreen, follow_view};
use crate::input::args::parse_group;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::views;

/// The groups and the concerns to ask for at once.
const PAGE: u32 = 2_000;

/// Show the concerns, then the groups and the peers; exit code 1 if something is broken
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall status
  rollcall status redis --watch
  rollcall status -o json | jq -r '.concerns[].summary'")]
pub struct StatusArgs {
    /// Show only this group, and what concerns it or its members
    #[arg(value_name = "GROUP", value_parser = parse_group)]
    pub group: Option<GroupName>,

    /// Show each change until Ctrl-C, or until --timeout
    #[arg(long, short)]
    pub watch: bool,
}

/// Runs the command. A wait for a decision is no error.
pub async fn run(args: StatusArgs, app: &App) -> Outcome {
    let group = args.group.map(|group| group.to_string()).unwrap_or_default();
    let query = v1::OverviewQuery { group, size: PAGE, concerns_size: PAGE, ..Default::default() };
    if args.watch {
        return watch(&query, app).await;
    }
    let status = complete(fetch_current(&query, app).await?, &query, app).await?;
    app.output.show(&status)?;
    Ok(exit_of(&status.item))
}

fn exit_of(status: &StatusView) -> Exit {
    if !status.current {
        Exit::NoLeader
    } else if status.concerns.iter().any(ConcernView::is_error) {
        Exit::ProblemFound
    } else {
        Exit::Done
    }
}

fn request_for(query: v1::OverviewQuery) -> v1::ViewRequest {
    v1::ViewRequest { query: Some(Query::Overview(query)), ..Default::default() }
}

async fn fetch(query: v1::OverviewQuery, app: &App) -> Result<v1::View, Failure> {
    app.client.call(request_for(query), async |channel, request| views(channel).get(request).await).await
}

/// The ids of the first few active tasks.
pub async fn active_task_ids(app: &App) -> Result<Vec<String>, Failure> {
    let tasks = take_overview(&mut fetch(v1::OverviewQuery::default(), app).await?)?.tasks;
    let active = tasks.into_iter().filter_map(|task| task.rollout).filter(|task| task.ended_at.is_none());
    Ok(active.map(|task| task.rollout_id).collect())
}

/// Asks the other peers if one has no leader. It may only be cut off from them.
async fn fetch_current(query: &v1::OverviewQuery, app: &App) -> Result<v1::View, Failure> {
    let mut view = fetch(query.clone(), app).await?;
    let mut asked = BTreeSet::new();
    while !view.current && asked.insert(view.answering_peer_id) {
        app.client.prefer_another();
        let Ok(other) = fetch(query.clone(), app).await else { break };
        view = other;
    }
    Ok(view)
}

/// Adds the concerns and the groups that the first page lacks.
async fn complete(mut view: v1::View, query: &v1::OverviewQuery, app: &App) -> Result<At<StatusView>, Failure> {
    let mut overview = take_overview(&mut view)?;
    let group_total = overview.range.map_or(0, |range| range.total);
    let count = |length: usize| u32::try_from(length).unwrap_or(u32::MAX);
    let key_of = |concern: &v1::Concern| (concern.subject.clone(), concern.kind.clone());
    let mut known_groups: BTreeSet<String> = overview.groups.iter().map(|group| group.name.clone()).collect();
    let mut known_concerns: BTreeSet<_> = overview.concerns.iter().map(key_of).collect();
    while count(overview.concerns.len()) < overview.concerns_total || count(overview.groups.len()) < group_total {
        let from = count(overview.groups.len());
        // A start past the end gives the last page again.
        let size = if from < group_total { PAGE } else { 1 };
        let next = v1::OverviewQuery { from, size, concerns_from: count(overview.concerns.len()), ..query.clone() };
        let mut page = take_overview(&mut fetch(next, app).await?)?;
        // The lists may have changed since the first page.
        page.groups.retain(|group| known_groups.insert(group.name.clone()));
        page.concerns.retain(|concern| known_concerns.insert(key_of(concern)));
        if page.groups.is_empty() && page.concerns.is_empty() {
            break;
        }
        overview.groups.extend(page.groups);
        overview.concerns.extend(page.concerns);
    }
    Ok(At { revision: view.revision, item: StatusView::of(view, overview) })
}

fn take_overview(view: &mut v1::View) -> Result<v1::Overview, Failure> {
    let Some(Content::Overview(overview)) = view.content.take() else {
        return Err(Failure::incomplete_answer("the overview"));
    };
    Ok(overview)
}

/// After `--timeout`, the exit code is that of the last state.
async fn watch(query: &v1::OverviewQuery, app: &App) -> Outcome {
    let mut screen = StatusScreen::new(&app.output);
    let mut last_exit = None;
    let limit = app.config.watch_timeout;
    tokio::select! {
        biased;
        Ok(()) = tokio::signal::ctrl_c() => return Ok(Exit::Interrupted),
        outcome = follow(query, &mut screen, &mut last_exit, app) => return outcome,
        () = tokio::time::sleep(limit.unwrap_or_default()), if limit.is_some() => {}
    }
    last_exit.ok_or_else(|| Failure::TimedOut("no state of the cluster has arrived".to_owned()))
}

/// Shows every view, and goes on at another peer if a stream breaks. It returns only with a failure.
async fn follow(
    query: &v1::OverviewQuery,
    screen: &mut StatusScreen<'_>,
    last_exit: &mut Option<Exit>,
    app: &App,
) -> Outcome {
    follow_view(&request_for(query.clone()), app, async |view| {
        if let Some(view) = view {
            let status = complete(view, query, app).await?;
            screen.update(&status)?;
            *last_exit = Some(exit_of(&status.item));
        } else {
            *last_exit = last_exit.and(Some(Exit::NoLeader));
            screen.reconnecting();
        }
        Ok(ControlFlow::Continue(()))
    })
    .await
}
