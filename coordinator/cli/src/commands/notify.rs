//! `rollcall notify`: manages the receivers of notifications.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use rollcall_proto::v1;
use rollcall_tls::secret_input::read_secret;

use crate::app::App;
use crate::args::{ListArgs, WriteArgs, parse_group};
use crate::client::{notifications, read_options};
use crate::commands::access::pattern;
use crate::commands::access::secret_output::OutArgs;
use crate::failure::{Exit, Failure, Outcome};
use crate::view::{Changed, List, ReceiverView};

/// The `notify` subcommands.
#[derive(Debug, Subcommand)]
pub enum NotifyCommand {
    /// Add a receiver; its URL is a secret, and is read from standard input or a file
    #[command(after_help = "\
Examples:
  rollcall notify add chat --format slack < slack-url.txt
  rollcall notify add pager --groups 'redis.*' --kinds paused,blocked,stuck_lock \\
    --url-file pager-url.txt --out pager.key")]
    Add(Box<AddArgs>),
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

/// The arguments of `notify add`.
#[derive(Debug, Args)]
pub struct AddArgs {
    /// A unique name
    #[arg(value_name = "NAME")]
    name: String,
    /// Only to refuse a URL without printing it.
    #[arg(hide = true)]
    url: Option<String>,
    /// Read the URL from this file (mode 0600) [default: standard input]
    #[arg(long, value_name = "FILE")]
    url_file: Option<PathBuf>,
    /// Signed JSON, or Slack's format [default: slack for hooks.slack.com, otherwise json]
    #[arg(long, value_name = "FORMAT", ignore_case = true, value_parser = ["json", "slack"])]
    format: Option<String>,
    /// Groups that it hears of; * matches any text [default: all]
    #[arg(long, value_name = "GROUP,…", value_delimiter = ',', value_parser = group_pattern)]
    groups: Vec<String>,
    /// Any of needs_approval, paused, blocked, failed, stuck_lock, finished [default: all]
    #[arg(long, value_name = "KIND,…", value_delimiter = ',')]
    kinds: Vec<String>,
    /// Sign with the `whsec_…` key in this file (mode 0600) [default: make a key and print it]
    #[arg(long, value_name = "FILE", conflicts_with = "out")]
    signing_key_file: Option<PathBuf>,
    #[command(flatten)]
    out: OutArgs,
    #[command(flatten)]
    write: WriteArgs,
}

/// Runs a subcommand.
pub async fn run(command: NotifyCommand, app: &App) -> Outcome {
    let outcome = match command {
        NotifyCommand::Add(args) => add(*args, app).await,
        NotifyCommand::List { list } => show_all(&list, app).await,
        NotifyCommand::Test { name } => test(name, app).await,
        NotifyCommand::Remove { name, write } => remove(name, write, app).await,
    };
    outcome.map_err(|it| if it.is_refusal(Failure::UNIMPLEMENTED) { Failure::peer_too_old("`notify`") } else { it })
}

async fn add(args: AddArgs, app: &App) -> Outcome {
    let AddArgs { name, url, url_file, format, groups, kinds, signing_key_file, out, write } = args;
    if url.is_some() || name.contains("://") {
        let advice =
            "other users can see arguments; run `rollcall notify add NAME` and paste the URL, or pass --url-file";
        return Err(Failure::Usage(advice.to_owned()));
    }
    let read = |what: &str, file: Option<&PathBuf>| {
        read_secret(what, file.map(PathBuf::as_path))
            .map_err(|error| Failure::Usage(format!("can't read the {what}: {error}")))
    };
    let url = read("URL", url_file.as_ref())?.trim().trim_matches(['"', '\'']).to_owned();
    let is_slack = url.to_ascii_lowercase().starts_with("https://hooks.slack.com/");
    let format =
        format.map_or_else(|| if is_slack { "slack" } else { "json" }.to_owned(), |it| it.to_ascii_lowercase());
    if format == "slack" && out.out.is_some() {
        return Err(Failure::Usage("--out: Slack's format is not signed, so there is no key to write".to_owned()));
    }
    let new_key = (format == "json" && signing_key_file.is_none()).then(new_signing_key);
    let file = if new_key.is_some() { out.reserve(app)? } else { None };
    let given_key = signing_key_file.map(|file| read("signing key", Some(&file))).transpose()?;
    let signing_key = given_key.or_else(|| new_key.clone()).unwrap_or_default();
    let (kinds, options) =
        (kinds.into_iter().filter(|kind| !kind.trim().is_empty()).collect(), Some(write.into_wire()));
    let request = v1::AddReceiverRequest { name: name.clone(), format, url, signing_key, groups, kinds, options };
    let v1::ReceiverChanged { revision, unmatched_groups } =
        app.client.call(request, async |channel, request| notifications(channel).add(request).await).await?;
    for pattern in unmatched_groups {
        app.output.note(&format!("warning: no group matches {pattern:?}; `rollcall group list` shows their names"));
    }
    let added = format!("receiver {name} added at revision {revision}; `rollcall notify test {name}` tries it");
    let file = match (new_key, file) {
        (Some(key), None) => {
            app.output
                .note(&format!("{added}\nThe receiver checks each message with this key. It is shown only once."));
            return app.output.line(&key).map(|()| Exit::Done);
        }
        (Some(key), Some(file)) => Some(file.write(&key)?),
        (None, _) => None,
    };
    let line = file.as_ref().map_or_else(|| added.clone(), |file| format!("{added}\nits signing key is in {file}"));
    app.output.show_change(&serde_json::json!({ "revision": revision, "file": file }), &line).map(|()| Exit::Done)
}

/// As in other commands, `redis` stands for `redis.default`.
fn group_pattern(text: &str) -> Result<String, &'static str> {
    pattern(text).map(|pattern| parse_group(&pattern).map_or(pattern, |group| group.to_string()))
}

/// A key in the form that the libraries of Standard Webhooks take.
fn new_signing_key() -> String {
    format!("whsec_{}", data_encoding::BASE64.encode(&rand::random::<[u8; 32]>()))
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
    let v1::TestReceiverResponse { peer_id, problem } = call.await?;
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
