//! `rollcall user`: people and their roles.

use clap::{Args, Subcommand};
use rollcall_proto::v1;

use super::{Role, grant, pattern, show_changed};
use crate::display::view::{List, UserView};
use crate::flows::halted_schedules::naming_halted;
use crate::input::args::{ListArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{access, read_options};
use crate::remote::pages::{OnePage, all_pages};

/// The `user` subcommands.
#[derive(Debug, Subcommand)]
pub enum UserCommand {
    /// Show the people and their roles
    #[command(after_help = "Example:\n  rollcall user list")]
    List(ListArgs),
    /// Replace a person's roles and group limits
    #[command(after_help = "Example:\n  rollcall user role ben operator approver --groups 'redis.*'")]
    Role {
        #[command(flatten)]
        user: UserArgs,
        /// The new roles
        #[arg(value_name = "ROLE", required = true, value_delimiter = ',', ignore_case = true)]
        roles: Vec<Role>,
        /// Groups that the person may change; * matches any text [default: all]
        #[arg(long, value_name = "GROUP,…", value_delimiter = ',', value_parser = pattern)]
        groups: Vec<String>,
    },
    /// Remove a person and revoke their keys
    #[command(after_help = "Example:\n  rollcall user remove ben --reason 'left the team'")]
    Remove(UserArgs),
    /// End a person's suspension after a restore, and revoke the keys not named; run it on a peer's machine
    #[command(after_help = "Example:\n  sudo rollcall user confirm anna --keep-key 3f9a1c07")]
    Confirm {
        #[command(flatten)]
        user: UserArgs,
        /// The keys that work again, as `key list` shows them [default: none]
        #[arg(long, value_name = "KEY-ID,…", value_delimiter = ',', value_parser = super::key::public_id)]
        keep_key: Vec<String>,
    },
}

/// Which person.
#[derive(Debug, Args)]
pub struct UserArgs {
    /// The person's name
    #[arg(value_name = "USER")]
    name: String,
    #[command(flatten)]
    write: WriteArgs,
}

/// Runs a subcommand.
pub async fn run(command: UserCommand, app: &App) -> Outcome {
    match command {
        UserCommand::List(list) => app.output.show(&fetch_all(&list, app).await?).map(|()| Exit::Done),
        UserCommand::Role { user: UserArgs { name, write }, roles, groups } => {
            let scope = if groups.is_empty() { "all groups".to_owned() } else { groups.join(", ") };
            let grant = grant(&roles, groups).unwrap_or_default();
            let done = format!("{name} is {} for {scope}", grant.roles.join(" and "));
            let request = v1::SetRolesRequest { name, grant: Some(grant), options: Some(write.into_wire()) };
            let call = app.client.call(request, async |channel, request| access(channel).set_roles(request).await);
            show_changed(naming_halted(call, app).await?, &done, app)
        }
        UserCommand::Remove(UserArgs { name, write }) => {
            let request =
                v1::UserRequest { name: name.clone(), options: Some(write.into_wire()), keep_keys: Vec::new() };
            let call = app.client.call(request, async |channel, request| access(channel).remove_user(request).await);
            show_changed(naming_halted(call, app).await?, &format!("user {name} removed"), app)
        }
        UserCommand::Confirm { user: UserArgs { name, write }, keep_key: keep_keys } => {
            let app = &app.local_by_default();
            let request = v1::UserRequest { name: name.clone(), options: Some(write.into_wire()), keep_keys };
            let call = app.client.call(request, async |channel, request| access(channel).confirm_user(request).await);
            let answer = call.await?;
            note_revoked(
                &answer.revoked_key_ids,
                &format!("for a new one, run `rollcall --local invite user {name}`"),
                app,
            );
            show_changed(answer, &format!("user {name} confirmed"), app)
        }
    }
}

/// Names the keys that the end of a suspension has revoked.
pub(super) fn note_revoked(keys: &[String], advice: &str, app: &App) {
    if !keys.is_empty() {
        app.output.note(&format!("revoked the keys from before the restore: {}; {advice}", keys.join(", ")));
    }
}

pub async fn fetch_all(list: &ListArgs, app: &App) -> Result<List<UserView>, Failure> {
    all_pages(list.limit, async |page_size, page_token| {
        let request = v1::ListAccessRequest { options: read_options(&list.read), page_size, page_token };
        let page = app.client.call(request, async |channel, request| access(channel).list_users(request).await).await?;
        let items = page.users.into_iter().map(UserView::from).collect();
        Ok(OnePage { revision: page.revision, items, next_token: page.next_page_token })
    })
    .await
}
