//! `rollcall notify`: manages the receivers of notifications.

pub mod settings;

use std::time::Duration;

use clap::Subcommand;
use rollcall_proto::v1;

use self::settings::{AddArgs, ChangeArgs, add, change};
use crate::display::view::{Changed, List, ReceiverView};
use crate::input::args::{ListArgs, WriteArgs};
use crate::input::failure::{Exit, Outcome};
use crate::remote::app::App;
use crate::remote::client::{notifications, read_options};

/// The extra time for a test message. A mail server may be slow, and a peer ends each call after a minute.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(50);

/// The `notify` subcommands.
#[derive(Debug, Subcommand)]
pub enum NotifyCommand {
    /// Add a receiver; its URL is a secret, and is read from standard input or a file
    #[command(after_help = "\
Examples:
  rollcall notify add chat --format slack < slack-url.txt
  rollcall notify add mail --mail-to ops@example.org < smtp-url.txt
  rollcall notify add pager --groups 'redis.*' --kinds paused,blocked,stuck_lock \\
    --url-file pager-url.txt --out pager.key

For mail, the URL is smtps://USER:PASSWORD@HOST (TLS, port 465), smtp://USER:PASSWORD@HOST
(STARTTLS, port 587) or smtp://localhost (plain, port 25). A port may follow the host, and the login
is optional. The sender is --mail-from, or the login if that is an address, or the first recipient.
A relay without TLS on another machine needs smtp+insecure://HOST (port 25), and takes no login.

If the server refuses one recipient, the others get the mail, and `notify list` names that one.
After a 4xx it gets the mail later, and after a 5xx it does not. A 5xx for the mail's text drops
that mail. After a 5xx for the login, the sender or all recipients, the mail waits, and is tried
hourly; `notify change --enable` tries it at once.

If the receiver exists with the same settings, the command changes nothing and makes no key.

The kinds are needs_approval, paused, blocked, failed, finished, quorum_lost, and the names of the
other concerns. A receiver that was told of a concern also hears of its end. A concern that may end
in a moment is sent after five seconds.

A failed delivery is retried for three days, and no redirect is followed. After the status 400, 413
or 422, the message is dropped. The status 410 disables the receiver until `notify change --enable`.
Peers use their system's CA certificates and HTTPS_PROXY.")]
    Add(Box<AddArgs>),
    /// Change a receiver, and keep its waiting messages; this also enables a disabled one
    #[command(after_help = "\
Examples:
  rollcall notify change chat --url-file - < slack-url.txt
  rollcall notify change pager --kinds all --header-file pager-header.txt

The waiting messages stay. Let the receiver accept a new signing key before the cluster uses it.
With a URL on another server, pass the header again, or --no-header.")]
    Change(Box<ChangeArgs>),
    /// Show the receivers, and whether they get their messages
    #[command(after_help = "Example:\n  rollcall notify list")]
    List {
        #[command(flatten)]
        list: ListArgs,
    },
    /// Send a test message, and show whether the receiver accepts it
    #[command(after_help = "Example:\n  rollcall notify test pager")]
    Test {
        /// The receiver
        #[arg(value_name = "NAME")]
        name: String,
    },
    /// Remove a receiver, with the messages that it has not got
    #[command(after_help = "Example:\n  rollcall notify remove pager --reason 'replaced'")]
    Remove {
        /// The receiver
        #[arg(value_name = "NAME")]
        name: String,
        #[command(flatten)]
        write: WriteArgs,
    },
}

/// Runs a subcommand.
pub async fn run(command: NotifyCommand, app: &App) -> Outcome {
    match command {
        NotifyCommand::Add(args) => add(*args, app).await,
        NotifyCommand::Change(args) => change(*args, app).await,
        NotifyCommand::List { list } => show_all(&list, app).await,
        NotifyCommand::Test { name } => test(name, &app.with_more_time(DELIVERY_TIMEOUT)).await,
        NotifyCommand::Remove { name, write } => remove(name, write, app).await,
    }
}

async fn show_all(list: &ListArgs, app: &App) -> Outcome {
    let request = v1::ListReceiversRequest { options: read_options(&list.read) };
    let response =
        app.client.call(request, async |channel, request| notifications(channel).list(request).await).await?;
    let items = response.receivers.into_iter().map(ReceiverView::from).take(list.limit.unwrap_or(usize::MAX)).collect();
    app.output.show(&List { revision: response.revision, items }).map(|()| Exit::Done)
}

async fn test(name: String, app: &App) -> Outcome {
    let request = v1::TestReceiverRequest { name: name.clone() };
    let call = app.client.call(request, async |channel, request| notifications(channel).test(request).await);
    let v1::TestReceiverResponse { peer_id, problem, disabled } = call.await?;
    if disabled {
        app.output
            .note(&format!("warning: it is disabled; `rollcall notify change {name} --enable` sends its messages"));
    }
    let (line, exit) = match problem.as_str() {
        "" => (format!("receiver {name} has accepted a test message from peer {peer_id}"), Exit::Done),
        _ => (
            format!("receiver {name} has not accepted a test message from peer {peer_id}: {problem}"),
            Exit::ProblemFound,
        ),
    };
    let problem = Some(problem).filter(|problem| !problem.is_empty());
    app.output
        .show_change(&serde_json::json!({ "peer_id": peer_id.to_string(), "problem": problem }), &line)
        .map(|()| exit)
}

async fn remove(name: String, write: WriteArgs, app: &App) -> Outcome {
    let request = v1::RemoveReceiverRequest { name: name.clone(), options: Some(write.into_wire()) };
    let revision =
        app.client.call(request, async |channel, request| notifications(channel).remove(request).await).await?.revision;
    let line = format!("receiver {name} removed at revision {revision}");
    app.output.show_change(&Changed { revision }, &line).map(|()| Exit::Done)
}
