//! `rollcall notify add` and `change`. Secrets come from files or standard input, never from arguments.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use rollcall_ident::Feature;
use rollcall_proto::v1;
use rollcall_tls::secret_input::read_secret;

use crate::commands::access::pattern;
use crate::commands::access::secret_output::{OutArgs, SecretFile};
use crate::input::args::{WriteArgs, parse_group};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::notifications;
use crate::remote::peers::expect_feature;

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
    /// Signed JSON, Slack's format, or mail [default: slack for hooks.slack.com, mail for the URL of a mail server, otherwise json]
    #[arg(long, value_name = "FORMAT", ignore_case = true, value_parser = ["json", "slack", "mail"])]
    format: Option<String>,
    /// The recipients of the mail; its URL is like smtps://USER:PASSWORD@HOST
    #[arg(long, value_name = "ADDRESS,…", value_delimiter = ',')]
    mail_to: Vec<String>,
    /// The sender of the mail [default: the login if it is an address, otherwise the first recipient]
    #[arg(long, value_name = "ADDRESS")]
    mail_from: Option<String>,
    /// Trust the CA in this PEM file for the mail server, and not those of the peers' systems
    #[arg(long, value_name = "FILE")]
    mail_ca_file: Option<PathBuf>,
    /// Groups that it hears of; * matches any text [default: all]
    #[arg(long, value_name = "GROUP,…", value_delimiter = ',', value_parser = group_pattern)]
    groups: Vec<String>,
    /// Any of needs_approval, paused, blocked, failed, stuck_lock, finished, group_down, agent_dead, quorum_lost,
    /// drain_mismatch, missed_work, group_drained, stalled, problem, still_drained [default: all]
    #[arg(long, value_name = "KIND,…", value_delimiter = ',')]
    kinds: Vec<String>,
    /// Send the secret header in this file (mode 0600), such as `Authorization: Bearer TOKEN`
    #[arg(long, value_name = "FILE")]
    header_file: Option<PathBuf>,
    /// Sign with the `whsec_…` key in this file (mode 0600) [default: make a key and print it]
    #[arg(long, value_name = "FILE", conflicts_with = "out")]
    signing_key_file: Option<PathBuf>,
    #[command(flatten)]
    out: OutArgs,
    #[command(flatten)]
    write: WriteArgs,
}

/// The arguments of `notify change`. An omitted option keeps its value.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("changes").required(true).multiple(true))]
pub struct ChangeArgs {
    /// The receiver
    #[arg(value_name = "NAME")]
    name: String,
    /// Only to refuse a URL without printing it.
    #[arg(hide = true, group = "changes")]
    url: Option<String>,
    /// Read a new URL from this file (mode 0600), or with - from standard input
    #[arg(long, value_name = "FILE", group = "changes")]
    url_file: Option<PathBuf>,
    /// Signed JSON, Slack's format, or mail
    #[arg(long, value_name = "FORMAT", group = "changes", ignore_case = true, value_parser = ["json", "slack", "mail"])]
    format: Option<String>,
    /// The recipients of the mail
    #[arg(long, value_name = "ADDRESS,…", group = "changes", value_delimiter = ',')]
    mail_to: Vec<String>,
    /// The sender of the mail
    #[arg(long, value_name = "ADDRESS", group = "changes")]
    mail_from: Option<String>,
    /// Trust the CA in this PEM file for the mail server, and not those of the peers' systems
    #[arg(long, value_name = "FILE", group = "changes")]
    mail_ca_file: Option<PathBuf>,
    /// Trust the CAs of the peers' systems again
    #[arg(long, group = "changes", conflicts_with = "mail_ca_file")]
    no_mail_ca: bool,
    /// Groups that it hears of; * matches any text
    #[arg(long, value_name = "GROUP,…", group = "changes", value_delimiter = ',', value_parser = group_pattern)]
    groups: Vec<String>,
    /// The kinds of messages, as for `notify add`, or all
    #[arg(long, value_name = "KIND,…", group = "changes", value_delimiter = ',')]
    kinds: Vec<String>,
    /// Send the secret header in this file (mode 0600), such as `Authorization: Bearer TOKEN`
    #[arg(long, value_name = "FILE", group = "changes")]
    header_file: Option<PathBuf>,
    /// Send no secret header
    #[arg(long, group = "changes", conflicts_with = "header_file")]
    no_header: bool,
    /// Sign with the `whsec_…` key in this file (mode 0600)
    #[arg(long, value_name = "FILE", group = "changes")]
    signing_key_file: Option<PathBuf>,
    /// Make a signing key and print it
    #[arg(long, group = "changes", conflicts_with = "signing_key_file")]
    new_signing_key: bool,
    /// Change nothing else, and send its messages again
    #[arg(long, group = "changes")]
    enable: bool,
    #[command(flatten)]
    out: OutArgs,
    #[command(flatten)]
    write: WriteArgs,
}

/// A signing key that this command makes, and the file for it.
struct NewKey {
    key: String,
    file: Option<SecretFile>,
}

/// Runs `notify add`.
pub async fn add(args: AddArgs, app: &App) -> Outcome {
    let AddArgs {
        name,
        url,
        url_file,
        format,
        mail_to,
        mail_from,
        mail_ca_file,
        groups,
        kinds,
        header_file,
        signing_key_file,
        out,
        write,
    } = args;
    refuse_url_argument(&name, url.as_deref(), "run `rollcall notify add NAME` and paste the URL, or pass --url-file")?;
    let url = read("URL", url_file.as_deref())?;
    let format = format.map_or_else(|| format_for(&url).to_owned(), |it| it.to_ascii_lowercase());
    if format != "json" && out.out.is_some() {
        let which = if format == "mail" { "mail" } else { "Slack's format" };
        return Err(Failure::Usage(format!("--out: {which} is not signed, so there is no key to write")));
    }
    if format == "mail" && mail_to.is_empty() {
        return Err(Failure::Usage("mail needs its recipients: pass --mail-to ADDRESS".to_owned()));
    }
    let mail_ca = read_mail_ca(mail_ca_file.as_deref(), app).await?;
    let needs_key = format == "json" && signing_key_file.is_none() && !exists(&name, app).await?;
    let new_key = needs_key.then(|| NewKey::make(&out, app)).transpose()?;
    let signing_key = signing_key(new_key.as_ref(), signing_key_file.as_deref())?;
    let header = read_if_named("header", header_file.as_deref())?;
    let kinds = without_empty(kinds);
    let options = Some(write.into_wire());
    let mail_from = mail_from.unwrap_or_default();
    let request = v1::AddReceiverRequest {
        name: name.clone(),
        format,
        url,
        signing_key,
        groups,
        kinds,
        options,
        header,
        mail_from,
        mail_to,
        mail_ca,
    };
    let call = app.client.call(request, async |channel, request| notifications(channel).add(request).await);
    let changed = call.await?;
    show(&name, "added", changed, new_key, app)
}

async fn exists(name: &str, app: &App) -> Result<bool, Failure> {
    let request = v1::ListReceiversRequest::default();
    let listed = app.client.call(request, async |channel, request| notifications(channel).list(request).await).await?;
    Ok(listed.receivers.iter().any(|receiver| receiver.name == name))
}

/// Returns an empty text without a file. A peer of version 0.7 would ignore the CA, and trust its system's.
async fn read_mail_ca(file: Option<&Path>, app: &App) -> Result<String, Failure> {
    let Some(file) = file else { return Ok(String::new()) };
    let pem = read_ca("--mail-ca-file", file)?;
    expect_feature(Feature::MailDelivery, "--mail-ca-file", app).await?;
    Ok(pem)
}

fn format_for(url: &str) -> &'static str {
    let url = url.to_ascii_lowercase();
    if url.starts_with("https://hooks.slack.com/") {
        "slack"
    } else if ["smtp://", "smtps://", "smtp+insecure://"].iter().any(|scheme| url.starts_with(scheme)) {
        "mail"
    } else {
        "json"
    }
}

/// Runs `notify change`.
pub async fn change(args: ChangeArgs, app: &App) -> Outcome {
    refuse_url_argument(&args.name, args.url.as_deref(), "pass --url-file FILE, or `--url-file -` and paste the URL")?;
    if args.out.out.is_some() && !args.new_signing_key {
        return Err(Failure::Usage("--out: there is no key to write without --new-signing-key".to_owned()));
    }
    let new_key = args.new_signing_key.then(|| NewKey::make(&args.out, app)).transpose()?;
    let request = v1::ChangeReceiverRequest {
        name: args.name.clone(),
        format: args.format.unwrap_or_default(),
        url: read_if_named("URL", args.url_file.as_deref())?,
        signing_key: signing_key(new_key.as_ref(), args.signing_key_file.as_deref())?,
        groups: args.groups,
        kinds: without_empty(args.kinds),
        header: read_if_named("header", args.header_file.as_deref())?,
        remove_header: args.no_header,
        mail_from: args.mail_from.unwrap_or_default(),
        mail_to: args.mail_to,
        mail_ca: read_mail_ca(args.mail_ca_file.as_deref(), app).await?,
        remove_mail_ca: args.no_mail_ca,
        options: Some(args.write.into_wire()),
    };
    let call = app.client.call(request, async |channel, request| notifications(channel).change(request).await);
    let changed = call.await?;
    show(&args.name, "changed", changed, new_key, app)
}

fn show(name: &str, done: &str, changed: v1::ReceiverChanged, new_key: Option<NewKey>, app: &App) -> Outcome {
    let v1::ReceiverChanged { revision, unmatched_groups, unchanged } = changed;
    for pattern in unmatched_groups {
        app.output.note(&format!("warning: no group matches {pattern:?}; `rollcall group list` shows their names"));
    }
    let outcome =
        if unchanged { "has these settings already".to_owned() } else { format!("{done} at revision {revision}") };
    let line = format!("receiver {name} {outcome}; `rollcall notify test {name}` tries it");
    let file = match new_key {
        Some(NewKey { key, file: None }) => {
            app.output.note(&format!("{line}\nThe receiver checks each message with this key. It is shown only once."));
            return app.output.line(&key).map(|()| Exit::Done);
        }
        Some(NewKey { key, file: Some(file) }) => Some(file.write(&key)?),
        None => None,
    };
    let line = file.as_ref().map_or_else(|| line.clone(), |file| format!("{line}\nits signing key is in {file}"));
    app.output
        .show_change(&serde_json::json!({ "revision": revision, "file": file, "unchanged": unchanged }), &line)
        .map(|()| Exit::Done)
}

impl NewKey {
    /// The key has the form that the libraries of Standard Webhooks take.
    fn make(out: &OutArgs, app: &App) -> Result<Self, Failure> {
        let key = format!("whsec_{}", data_encoding::BASE64.encode(&rand::random::<[u8; 32]>()));
        Ok(Self { key, file: out.reserve(app)? })
    }
}

fn signing_key(new_key: Option<&NewKey>, file: Option<&Path>) -> Result<String, Failure> {
    new_key.map_or_else(|| read_if_named("signing key", file), |new_key| Ok(new_key.key.clone()))
}

fn refuse_url_argument(name: &str, url: Option<&str>, advice: &str) -> Result<(), Failure> {
    if url.is_some() || name.contains("://") {
        return Err(Failure::Usage(format!("other users can see arguments; {advice}")));
    }
    Ok(())
}

/// Returns an empty text without a file.
pub fn read_if_named(what: &str, file: Option<&Path>) -> Result<String, Failure> {
    file.map_or_else(|| Ok(String::new()), |file| read(what, Some(file)))
}

/// Refuses an empty secret, which a peer would take for "no change".
pub fn read(what: &str, file: Option<&Path>) -> Result<String, Failure> {
    let text = read_secret(what, file).map_err(|error| Failure::Usage(format!("can't read the {what}: {error}")))?;
    let text = text.trim();
    let unquoted = ['"', '\''].iter().find_map(|quote| text.strip_prefix(*quote)?.strip_suffix(*quote));
    match unquoted.unwrap_or(text) {
        "" => Err(Failure::Usage(format!("the {what} is empty"))),
        secret if secret.contains(char::REPLACEMENT_CHARACTER) => {
            Err(Failure::Usage(format!("the {what} is not valid UTF-8")))
        }
        secret => Ok(secret.to_owned()),
    }
}

/// Reads the certificates in the file of this option.
pub fn read_ca(option: &str, file: &Path) -> Result<String, Failure> {
    let text = read_pem(option, file)?;
    // The certificates are stored in the log, which must not get a key.
    if text.contains("PRIVATE KEY") {
        let why = "it holds a private key; give a file with the CA's certificates only";
        return Err(Failure::Usage(format!("{option} {}: {why}", file.display())));
    }
    Ok(text)
}

/// Reads the file of this option as text.
pub fn read_pem(option: &str, file: &Path) -> Result<String, Failure> {
    let wrong = |why: String| Failure::Usage(format!("{option} {}: {why}", file.display()));
    let bytes = std::fs::read(file).map_err(|error| wrong(error.to_string()))?;
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(&bytes);
    if is_malformed {
        return Err(wrong("it is not valid UTF-8".to_owned()));
    }
    if text.trim().is_empty() {
        return Err(wrong("it is empty".to_owned()));
    }
    Ok(text.into_owned())
}

fn without_empty(kinds: Vec<String>) -> Vec<String> {
    kinds.into_iter().filter(|kind| !kind.trim().is_empty()).collect()
}

/// As in other commands, `redis` stands for `redis.default`.
fn group_pattern(text: &str) -> Result<String, &'static str> {
    pattern(text).map(|pattern| parse_group(&pattern).map_or(pattern, |group| group.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_is_decoded_exactly_or_refused() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let secret = |saved: &[u8]| {
            std::fs::write(&file, saved).unwrap();
            read("password", Some(file.path())).ok()
        };
        assert_eq!(secret(b"\xff\xfep\0\xe4\0\r\0\n\0").as_deref(), Some("pä"));
        assert_eq!(secret(b"p\xe4\n"), None);
    }
}
