//! Forms the cluster and rolls out the sample service.

use std::time::{Duration, Instant};

use rollcall_proto::v1;

use super::folder::Folder;
use super::sample;
use crate::display::group_file;
use crate::display::view::GroupView;
use crate::flows::live;
use crate::input::args::{ReadArgs, RolloutSubject, WriteArgs};
use crate::input::failure::{Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{Client, channels, clusters, groups, read_options};

/// Start-up takes seconds. This allows for a debug build on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Makes an open cluster of the peers, unless they are one already.
pub async fn form_open_cluster(folder: &Folder, client: &Client) -> Result<(), Failure> {
    if status(client).await?.condition == "uninitialized" {
        let peers = folder.endpoints().iter().skip(1).map(ToString::to_string).collect();
        let request = v1::InitClusterRequest { peers, options: options("make the cluster") };
        client.call_first(request, async |channel, request| clusters(channel).init(request).await).await?;
    }
    await_leader(client).await
}

/// Waits until the cluster serves.
pub async fn await_leader(client: &Client) -> Result<(), Failure> {
    until("the peers have elected no leader", async || Ok((status(client).await?.condition == "serving").then_some(())))
        .await
}

/// Rolls out the sample service. Skips the steps that a kept folder has already done.
pub async fn provide_service(folder: &Folder, dev: &App) -> Result<(), Failure> {
    if group(dev).await?.is_none() {
        let (spec, _) = group_file::load(&folder.path().join("hello.toml"))?;
        let request = v1::ApplyGroupRequest { spec: Some(spec), options: options("declare the sample service") };
        dev.client.call(request, async |channel, request| groups(channel).apply(request).await).await?;
    }
    let count = folder.nodes.len();
    until("not every agent has connected", async || {
        let members = group(dev).await?.map(|group| group.members).unwrap_or_default();
        Ok((members.iter().filter(|member| member.presence == "present").count() >= count).then_some(()))
    })
    .await?;
    if !has_release(dev).await? {
        promote(dev).await?;
        dev.output.note(&format!("rolling {} out", sample::FIRST));
        watch_first_rollout(dev).await?;
    }
    until("not every node is healthy; `rollcall explain hello.default` says why", async || {
        let members = group(dev).await?.map(|group| group.members).unwrap_or_default();
        Ok((members.iter().filter(|member| member.health == "healthy").count() >= count).then_some(()))
    })
    .await
}

/// Returns the current revision.
pub async fn revision(dev: &App) -> Result<u64, Failure> {
    Ok(status(&dev.client).await?.revision)
}

async fn status(client: &Client) -> Result<v1::ClusterStatusResponse, Failure> {
    let request = v1::ClusterStatusRequest { options: read_options(&ReadArgs::default()) };
    client.call(request, async |channel, request| clusters(channel).status(request).await).await
}

async fn group(dev: &App) -> Result<Option<GroupView>, Failure> {
    let request =
        v1::ListGroupsRequest { options: read_options(&ReadArgs::default()), ..v1::ListGroupsRequest::default() };
    let response = dev.client.call(request, async |channel, request| groups(channel).list(request).await).await?;
    Ok(response.groups.into_iter().map(GroupView::from).find(|group| group.name == sample::GROUP))
}

async fn has_release(dev: &App) -> Result<bool, Failure> {
    Ok(releases_of_channel(dev).await?.is_some_and(|count| count > 0))
}

/// `None` where there is no such channel yet.
async fn releases_of_channel(dev: &App) -> Result<Option<usize>, Failure> {
    let request = v1::ListChannelsRequest { options: read_options(&ReadArgs::default()) };
    let response = dev.client.call(request, async |channel, request| channels(channel).list(request).await).await?;
    let channel = response.channels.into_iter().find(|channel| channel.name == sample::CHANNEL);
    Ok(channel.map(|channel| channel.releases.len()))
}

async fn promote(dev: &App) -> Result<(), Failure> {
    let channel = sample::CHANNEL.to_owned();
    if releases_of_channel(dev).await?.is_none() {
        let request = v1::CreateChannelRequest { name: channel.clone(), options: options("the sample's channel") };
        dev.client.call(request, async |channel, request| channels(channel).create(request).await).await?;
    }
    let request = v1::PromoteRequest {
        ident: sample::FIRST.to_owned(),
        channel,
        digest: String::new(),
        options: options("the sample's first release"),
        more_idents: Vec::new(),
    };
    dev.client.call(request, async |channel, request| channels(channel).promote(request).await).await?;
    Ok(())
}

async fn watch_first_rollout(dev: &App) -> Result<(), Failure> {
    let group = sample::GROUP.parse().map_err(|_| Failure::Failed("the sample's group has no name".into()))?;
    let subject = RolloutSubject::Group(group);
    let watching = live::watch(&subject, true, dev);
    let outcome: Outcome = tokio::time::timeout(START_TIMEOUT, watching).await.unwrap_or_else(|_| {
        Err(Failure::TimedOut(format!("the first rollout didn't end within {} s", START_TIMEOUT.as_secs())))
    });
    outcome.map(|_| ())
}

pub fn options(reason: &str) -> Option<v1::WriteOptions> {
    Some(WriteArgs { reason: Some(format!("rollcall dev: {reason}")), ..WriteArgs::default() }.into_wire())
}

/// Polls until `look` returns a value. Fails with the message `what` after the timeout.
pub async fn until<T>(what: &str, look: impl AsyncFn() -> Result<Option<T>, Failure>) -> Result<T, Failure> {
    let deadline = Instant::now() + START_TIMEOUT;
    loop {
        if let Some(found) = look().await? {
            return Ok(found);
        }
        if Instant::now() >= deadline {
            return Err(Failure::TimedOut(format!("{what} within {} s", START_TIMEOUT.as_secs())));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
