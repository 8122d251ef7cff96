//! `rollcall group`: declare service groups.

mod apply;
pub mod settings;

use clap::Subcommand;
use rollcall_ident::GroupName;
use rollcall_proto::v1;

use self::apply::ApplyArgs;
use crate::commands::node::out;
use crate::display::group_file;
use crate::display::view::{At, Changed, GroupDetailView};
use crate::input::args::{ListArgs, ReadArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::groups;
use crate::remote::groups::{fetch, fetch_all};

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
  min_healthy_time = \"30s\"

Only the keys in the file change, unless you pass --replace. [[window]] tables replace all windows,
and `window = []` above the first table removes them. To end an assignment, set `nodes = []` and
`labels = {}` in [members]; omitting the table keeps it.

During a rollout, you can't drop a member or change its unit. The driver can change only while the
group has no members.")]
    Apply(ApplyArgs),
    /// Show a group, its members, its settings, its policy and its windows
    #[command(after_help = "\
Examples:
  rollcall group get redis.default -o json
  rollcall group get redis.default --as-file > redis.toml")]
    Get {
        /// The group
        #[arg(value_name = "GROUP", value_parser = crate::input::args::parse_group)]
        name: GroupName,
        /// Print the group as a file for `group apply -f`; refused if its secrets are masked for you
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
    #[command(after_help = "\
Example:
  rollcall group delete redis.default --reason 'moved to cell 2'

The group must have no members and no active rollout. With --unassign, an admin can delete a group
of adopted units, unless a member is drained or in a turn. The units keep running, and patches
update their packages again.")]
    Delete {
        /// The group
        #[arg(value_name = "GROUP", value_parser = crate::input::args::parse_group)]
        name: GroupName,
        /// Also release the units that it has adopted; they keep running, and `patch` updates their packages
        #[arg(long)]
        unassign: bool,
        #[command(flatten)]
        write: WriteArgs,
    },
}

/// Runs a subcommand.
pub async fn run(command: GroupCommand, app: &App) -> Outcome {
    match command {
        GroupCommand::Apply(args) => apply::run(args, app).await,
        GroupCommand::Get { name, as_file, read } => get(&name, as_file, &read, app).await,
        GroupCommand::List { list } => {
            let groups = fetch_all(&list, app).await?;
            app.output.show(&groups)?;
            Ok(Exit::Done)
        }
        GroupCommand::Delete { name, unassign, write } => delete(&name, unassign, write, app).await,
    }
}

async fn get(name: &GroupName, as_file: bool, read: &ReadArgs, app: &App) -> Outcome {
    let view = fetch(name.as_str(), read, app).await?;
    if as_file && view.item.config_masked {
        return Err(Failure::Failed(format!(
            "the [config] of {name} has secrets that you may not read, so its file would be incomplete\n  \
             ask somebody who may change the group, or leave out --as-file to see it masked"
        )));
    }
    if as_file {
        app.output.verbatim(&group_file::to_file(&view.item))?
    } else {
        let out_nodes = out::fetch_members(name, read, app).await?;
        let settings = settings::fetch(&view.item, read, app).await?;
        let item = GroupDetailView { group: view.item, out_nodes, settings };
        app.output.show(&At { revision: view.revision, item })?
    }
    Ok(Exit::Done)
}

async fn delete(name: &GroupName, unassign: bool, write: WriteArgs, app: &App) -> Outcome {
    let request = v1::DeleteGroupRequest { name: name.to_string(), options: Some(write.into_wire()), unassign };
    let response = app.client.call(request, async |channel, request| groups(channel).delete(request).await).await?;
    let line = format!("group {name} deleted at revision {}", response.revision);
    app.output.show_change(&Changed { revision: response.revision }, &line)?;
    Ok(Exit::Done)
}
