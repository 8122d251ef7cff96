//! `rollcall group`: declare service groups.

use clap::Subcommand;
use rollcall_ident::GroupName;
use rollcall_proto::v1;

use crate::app::App;
use crate::args::{ListArgs, ReadArgs, WriteArgs};
use crate::client::{groups, read_options};
use crate::commands::group_apply::{self, ApplyArgs};
use crate::commands::pages::{OnePage, all_pages, in_natural_order};
use crate::commands::{group_settings, node_out};
use crate::failure::{Exit, Failure, Outcome};
use crate::group_file;
use crate::view::{At, Changed, GroupDetailView, GroupView};

/// The `group` subcommands.
#[derive(Debug, Subcommand)]
pub enum GroupCommand {
    /// Create a group, or update the keys that the file sets
    #[command(after_help = "\
Examples:
  rollcall group apply -f redis.toml --reason 'soak for longer'
  rollcall group apply -f redis.toml --replace --dry-run

redis.toml:
  [group]
  name = \"redis.default\"
  package = \"acme/redis\"
  channel = \"stable\"

  [policy]
  max_unavailable = 1
  min_healthy_time = \"30s\"")]
    Apply(ApplyArgs),
    /// Show a group, its members, its settings, its policy and its windows
    #[command(after_help = "\
Examples:
  rollcall group get redis.default -o json
  rollcall group get redis.default --as-file > redis.toml")]
    Get {
        /// The group
        #[arg(value_name = "GROUP", value_parser = crate::args::parse_group)]
        name: GroupName,
        /// Print the group as a file for `group apply -f`
        #[arg(long)]
        as_file: bool,
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Show all groups
    #[command(after_help = "Example:\n  rollcall group list")]
    List {
        #[command(flatten)]
        list: ListArgs,
    },
    /// Delete a group that has no active rollout and no members
    #[command(after_help = "Example:\n  rollcall group delete redis.default --reason 'moved to cell 2'")]
    Delete {
        /// The group
        #[arg(value_name = "GROUP", value_parser = crate::args::parse_group)]
        name: GroupName,
        #[command(flatten)]
        write: WriteArgs,
    },
}

/// Runs a subcommand.
pub async fn run(command: GroupCommand, app: &App) -> Outcome {
    match command {
        GroupCommand::Apply(args) => group_apply::run(args, app).await,
        GroupCommand::Get { name, as_file, read } => get(&name, as_file, &read, app).await,
        GroupCommand::List { list } => {
            let groups = fetch_all(&list, app).await?;
            app.output.show(&groups)?;
            Ok(Exit::Done)
        }
        GroupCommand::Delete { name, write } => delete(&name, write, app).await,
    }
}

/// Fetches one group.
pub async fn fetch(name: &str, read: &ReadArgs, app: &App) -> Result<At<GroupView>, Failure> {
    let response = request_group(name, read, app).await?;
    let group = response.group.ok_or_else(|| Failure::incomplete_answer("the group"))?;
    Ok(At { revision: response.revision, item: GroupView::from(group) })
}

/// Fetches one group as the peer sends it.
pub async fn request_group(name: &str, read: &ReadArgs, app: &App) -> Result<v1::GetGroupResponse, Failure> {
    let request = v1::GetGroupRequest { name: name.to_string(), options: read_options(read) };
    app.client.call(request, async |channel, request| groups(channel).get(request).await).await
}

/// Fetches a group that may not exist.
pub async fn find(name: &str, app: &App) -> Result<Option<At<GroupView>>, Failure> {
    match fetch(name, &ReadArgs::default(), app).await {
        Err(failure) if failure.is_refusal("unknown_group") => Ok(None),
        found => found.map(Some),
    }
}

async fn get(name: &GroupName, as_file: bool, read: &ReadArgs, app: &App) -> Outcome {
    let view = fetch(name.as_str(), read, app).await?;
    if as_file {
        app.output.verbatim(&group_file::to_file(&view.item))?
    } else {
        let out_nodes = node_out::fetch_members(name, read, app).await?;
        let settings = group_settings::fetch(&view.item, read, app).await?;
        let item = GroupDetailView { group: view.item, out_nodes, settings };
        app.output.show(&At { revision: view.revision, item })?
    }
    Ok(Exit::Done)
}

/// Fetches all groups.
pub async fn fetch_all(list: &ListArgs, app: &App) -> Result<crate::view::List<GroupView>, Failure> {
    let all = all_pages(None, async |page_size, page_token| {
        let request = v1::ListGroupsRequest { options: read_options(&list.read), page_size, page_token };
        let response = app.client.call(request, async |channel, request| groups(channel).list(request).await).await?;
        let items = response.groups.into_iter().map(GroupView::from).collect();
        Ok(OnePage { revision: response.revision, items, next_token: response.next_page_token })
    });
    Ok(in_natural_order(all.await?, list.limit, |group| &group.name))
}

async fn delete(name: &GroupName, write: WriteArgs, app: &App) -> Outcome {
    let request = v1::DeleteGroupRequest { name: name.to_string(), options: Some(write.into_wire()) };
    let response = app.client.call(request, async |channel, request| groups(channel).delete(request).await).await?;
    let line = format!("group {name} deleted at revision {}", response.revision);
    app.output.show_change(&Changed { revision: response.revision }, &line)?;
    Ok(Exit::Done)
}
