//! `rollcall alertmanager`: connects Alertmanager, and sets how long silences last.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand};
use rollcall_ident::Millis;
use rollcall_proto::v1;

use crate::commands::notify::settings::{read, read_ca, read_if_named, read_pem};
use crate::display::view::{AlertmanagerTests, AlertmanagerView, Changed};
use crate::input::args::{ReadArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{alerts, read_options};

/// The `alertmanager` subcommands.
#[derive(Debug, Subcommand)]
pub enum AlertmanagerCommand {
    /// Name one Alertmanager, or the several of one cluster; this replaces the connection and its credentials
    #[command(after_help = "\
Examples:
  rollcall alertmanager connect http://am1:9093 http://am2:9093
  rollcall alertmanager connect https://am.example.com --ca-file ca.pem \\
    --bearer-token-file token.txt
  rollcall alertmanager connect https://mimir.example.com/alertmanager \\
    --header-file tenant.txt

A file with a secret needs mode 0600, and a client key must have no passphrase. Mimir's URL ends in
/alertmanager; pass its header X-Scope-OrgID with --header-file. Grafana's URL ends in
/api/alertmanager/grafana. Grafana needs `alertmanager set --min-uptime 0s`, and newer versions
demand the permission alert.notifications.system-status:read.")]
    Connect(ConnectArgs),
    /// Try each Alertmanager: check its heartbeat and its clock, and that a silence for no real alert reaches the others
    #[command(after_help = "\
Example:
  rollcall alertmanager test

It exits with 1 if an Alertmanager does not answer or lacks the heartbeat. It warns if its silence
has not reached one within three seconds, or if a clock is more than ten seconds off.")]
    Test,
    /// Set the heartbeat, how long silences last, and which alerts are silenced while a whole machine is down
    #[command(after_help = "\
Examples:
  rollcall alertmanager set --heartbeat Watchdog
  rollcall alertmanager set --grace 3m --max-silence 2h
  rollcall alertmanager set --silence-machine 'node=\"{{node}}\"'")]
    Set(SetArgs),
    /// Show the connection, the settings, the silences, and the alerts that Rollcall knows of
    #[command(after_help = "Example:\n  rollcall alertmanager status")]
    Status {
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Forget the connection; groups with lists of alerts then take no step
    #[command(after_help = "Example:\n  rollcall alertmanager disconnect --reason 'replaced'")]
    Disconnect {
        #[command(flatten)]
        write: WriteArgs,
    },
}

/// The arguments of `alertmanager connect`.
#[derive(Debug, Args)]
pub struct ConnectArgs {
    /// Each Alertmanager's own address, not that of a load balancer
    #[arg(value_name = "URL", required = true, value_delimiter = ',')]
    urls: Vec<String>,
    /// Trust the certificates in this PEM file, and not those of the peers' systems
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Authenticate with the USER:PASSWORD in this file (mode 0600), or with - on standard input
    #[arg(long, value_name = "FILE")]
    basic_auth_file: Option<PathBuf>,
    /// Authenticate with the token in this file (mode 0600), or with - on standard input
    #[arg(long, value_name = "FILE", conflicts_with = "basic_auth_file")]
    bearer_token_file: Option<PathBuf>,
    /// Send the secret headers in this file (mode 0600), one on each line, such as `X-Scope-OrgID: TENANT`; repeatable
    #[arg(long, value_name = "FILE")]
    header_file: Vec<PathBuf>,
    /// Present the client certificate in this PEM file
    #[arg(long, value_name = "FILE", requires = "client_key_file")]
    client_cert_file: Option<PathBuf>,
    /// Read that certificate's private key from this PEM file (mode 0600)
    #[arg(long, value_name = "FILE", requires = "client_cert_file")]
    client_key_file: Option<PathBuf>,
    #[command(flatten)]
    write: WriteArgs,
}

/// The arguments of `alertmanager set`. An omitted option keeps its value.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("changes").required(true).multiple(true))]
pub struct SetArgs {
    /// An alert that always fires, by name or by matchers, or "" for none; an answer without it does not count
    #[arg(long, value_name = "ALERT", group = "changes")]
    heartbeat: Option<String>,
    /// How long an Alertmanager must have run before its answer counts, since it starts without alerts; 0s if it states no uptime
    #[arg(long, value_name = "DURATION", group = "changes")]
    min_uptime: Option<Millis>,
    /// How long a silence outlasts its turn, so that Prometheus sees the member healthy again
    #[arg(long, value_name = "DURATION", group = "changes")]
    grace: Option<Millis>,
    /// How long a turn is silenced at most
    #[arg(long, value_name = "DURATION", group = "changes")]
    max_silence: Option<Millis>,
    /// Silence these alerts while a whole machine is down; repeat it for several lists, or give "" for none
    #[arg(long, value_name = "MATCHERS", group = "changes")]
    silence_machine: Vec<String>,
    #[command(flatten)]
    write: WriteArgs,
}

/// Runs a subcommand.
pub async fn run(command: AlertmanagerCommand, app: &App) -> Outcome {
    match command {
        AlertmanagerCommand::Connect(args) => connect(args, app).await,
        AlertmanagerCommand::Test => test(app).await,
        AlertmanagerCommand::Set(args) => set(args, app).await,
        AlertmanagerCommand::Status { read } => status(&read, app).await,
        AlertmanagerCommand::Disconnect { write } => disconnect(write, app).await,
    }
}

async fn connect(args: ConnectArgs, app: &App) -> Outcome {
    let certificate = args.client_cert_file.as_deref().map(|file| read_pem("--client-cert-file", file));
    let request = v1::ConnectAlertmanagerRequest {
        authorization: args.authorization()?,
        headers: args.headers()?,
        client_certificate: certificate.transpose()?.unwrap_or_default(),
        client_key: read_if_named("client key", args.client_key_file.as_deref())?,
        ca: args.ca_file.as_deref().map(|file| read_ca("--ca-file", file)).transpose()?.unwrap_or_default(),
        urls: args.urls.into_iter().filter(|url| !url.trim().is_empty()).collect(),
        options: Some(args.write.into_wire()),
    };
    let call = app.client.call(request, async |channel, request| alerts(channel).set_connection(request).await);
    let revision = call.await?.revision;
    let line = format!("Alertmanager connected at revision {revision}; `rollcall alertmanager test` tries it");
    app.output.show_change(&Changed { revision }, &line).map(|()| Exit::Done)
}

impl ConnectArgs {
    fn headers(&self) -> Result<Vec<String>, Failure> {
        let mut headers = Vec::new();
        for file in &self.header_file {
            headers.extend(read("header", Some(file))?.lines().map(str::to_owned));
        }
        Ok(headers)
    }

    /// Returns the value of the header `Authorization`, or an empty text.
    fn authorization(&self) -> Result<String, Failure> {
        if let Some(file) = &self.bearer_token_file {
            let token = read("bearer token", Some(file))?;
            return Ok(format!("Bearer {}", token.strip_prefix("Bearer ").unwrap_or(&token).trim()));
        }
        let Some(file) = &self.basic_auth_file else { return Ok(String::new()) };
        let credentials = read("user and password", Some(file))?;
        if !credentials.contains(':') || credentials.contains('\n') {
            return Err(Failure::Usage("--basic-auth-file: expected one line, USER:PASSWORD".to_owned()));
        }
        Ok(format!("Basic {}", data_encoding::BASE64.encode(credentials.as_bytes())))
    }
}

async fn test(app: &App) -> Outcome {
    let request = v1::TestAlertmanagerRequest {};
    let call = app.client.call(request, async |channel, request| alerts(channel).test(request).await);
    let tests = AlertmanagerTests::from(call.await?);
    let has_failed = tests.items.iter().any(|test| test.problem.is_some());
    app.output.show(&tests).map(|()| if has_failed { Exit::ProblemFound } else { Exit::Done })
}

async fn set(args: SetArgs, app: &App) -> Outcome {
    let SetArgs { heartbeat, min_uptime, grace, max_silence, silence_machine, write } = args;
    let machine_silences = (!silence_machine.is_empty()).then(|| v1::StringList {
        values: silence_machine.into_iter().filter(|list| !list.trim().is_empty()).collect(),
    });
    let settings = v1::AlertmanagerSettings {
        min_uptime_ms: min_uptime.map(|time| time.0),
        grace_ms: grace.map(|time| time.0),
        max_silence_ms: max_silence.map(|time| time.0),
        machine_silences,
        heartbeat,
    };
    let request = v1::ConfigureAlertmanagerRequest { settings: Some(settings), options: Some(write.into_wire()) };
    let call = app.client.call(request, async |channel, request| alerts(channel).configure(request).await);
    let revision = call.await?.revision;
    let line = format!("the settings for Alertmanager changed at revision {revision}");
    app.output.show_change(&Changed { revision }, &line).map(|()| Exit::Done)
}

async fn status(read: &ReadArgs, app: &App) -> Outcome {
    let request = v1::GetAlertmanagerRequest { options: read_options(read) };
    let response = app.client.call(request, async |channel, request| alerts(channel).get(request).await).await?;
    app.output.show(&AlertmanagerView::from(response)).map(|()| Exit::Done)
}

async fn disconnect(write: WriteArgs, app: &App) -> Outcome {
    let request = v1::DisconnectAlertmanagerRequest { options: Some(write.into_wire()) };
    let call = app.client.call(request, async |channel, request| alerts(channel).disconnect(request).await);
    let revision = call.await?.revision;
    let line = format!("Alertmanager disconnected at revision {revision}");
    app.output.show_change(&Changed { revision }, &line).map(|()| Exit::Done)
}
