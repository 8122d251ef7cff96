//! `init --join-agent`: uses the invitations of `init` on the peer's own machine, with the commands that a person would paste.

use std::env;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Stdio;

use nix::unistd::{Uid, User, geteuid};
use rollcall_ident::UserName;
use rollcall_proto::v1;
use rollcall_proto::v1::node_service_client::NodeServiceClient;
use rollcall_tls::{Invitation, files};
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tokio::time::{Duration, Instant, sleep};
use tonic::transport::Channel;

use super::invitations::Invitations;
use super::{RETRY_PAUSE, SetupError};

/// BOUND: the wait for the agent's first session.
const AGENT_WAIT: Duration = Duration::from_secs(20);

/// The agent's and the CLI's programs, and who is to be logged in.
pub(super) struct OwnMachine {
    agent: PathBuf,
    cli: PathBuf,
    /// The user who has run `sudo`. Without one, the login is that of this process's user.
    caller: Option<User>,
}

/// What `init --join-agent` has done.
pub(super) struct Joined {
    /// It has joined the agent, or logged the caller in.
    pub changed: bool,
    node_name: String,
    is_managed: bool,
    is_connected: bool,
    admin: String,
    account: String,
}

impl OwnMachine {
    /// Call it before the cluster is created, so that a missing package changes nothing.
    pub fn find() -> Result<Self, SetupError> {
        let caller = match files::sudo_user().filter(|uid| *uid != 0 && geteuid().is_root()) {
            Some(uid) => Some(User::from_uid(Uid::from_raw(uid)).ok().flatten().ok_or(SetupError::UnknownCaller(uid))?),
            None => None,
        };
        Ok(Self { agent: find_program("rollcall-node")?, cli: find_program("rollcall")?, caller })
    }

    /// The name of sudo's caller, if Rollcall allows it for a person.
    pub fn caller_name(&self) -> Option<UserName> {
        self.caller.as_ref()?.name.parse().ok()
    }

    /// Joins the agent and logs the caller in, unless they are in this cluster already.
    pub async fn join(
        &self,
        channel: Channel,
        cluster_id: &str,
        admin: &UserName,
        invitations: &Invitations,
    ) -> Result<Joined, SetupError> {
        let mut agent = Command::new(&self.agent);
        let node = answer_of(without_settings(&mut agent), "join", Some(&invitations.node)).await?;
        let is_logged_in = |caller: &Value| {
            caller["cluster_id"] == cluster_id && caller["context"].is_string() && caller["name"] == admin.as_str()
        };
        let earlier = answer_of(&mut self.cli_of_caller(), "whoami", None).await.ok().filter(is_logged_in);
        if earlier.is_none() {
            answer_of(&mut self.cli_of_caller(), "login", Some(&invitations.user)).await?;
        }
        let text_of = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let own_user = || User::from_uid(geteuid()).ok().flatten();
        Ok(Joined {
            changed: node["changed"] == true || earlier.is_none(),
            node_name: text_of(&node["node_name"]),
            is_managed: node["managed"] == true,
            is_connected: awaits_session(channel, text_of(&node["node_id"])).await,
            admin: admin.to_string(),
            account: self.caller.clone().or_else(own_user).map_or_else(|| geteuid().to_string(), |user| user.name),
        })
    }

    /// The CLI with the caller's rights, so that root writes nothing into a folder of theirs.
    fn cli_of_caller(&self) -> Command {
        let mut command = std::process::Command::new(&self.cli);
        if let Some(User { uid, gid, dir, .. }) = &self.caller {
            command.uid(uid.as_raw()).gid(gid.as_raw()).env("HOME", dir).current_dir("/");
        }
        let mut command = Command::from(command);
        without_settings(&mut command);
        command
    }
}

/// The three programs read the same variables, such as `ROLLCALL_CONFIG`. Those of this process are meant for the peer.
fn without_settings(command: &mut Command) -> &mut Command {
    for (name, _) in env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"ROLLCALL_")) {
        command.env_remove(name);
    }
    command
}

/// Looks beside this program first, because sudo may have another `PATH`.
fn find_program(name: &'static str) -> Result<PathBuf, SetupError> {
    let beside = env::current_exe().ok().map(|own| own.with_file_name(name));
    let path = env::var_os("PATH").unwrap_or_default();
    let mut candidates = beside.into_iter().chain(env::split_paths(&path).map(|folder| folder.join(name)));
    candidates.find(|file| file.is_file()).ok_or(SetupError::NotInstalled(name))
}

/// Runs a subcommand, and returns its JSON. The invitation goes to its input, where no other user sees it.
async fn answer_of(command: &mut Command, verb: &str, invitation: Option<&Invitation>) -> Result<Value, SetupError> {
    let program = PathBuf::from(command.as_std().get_program());
    let failed = |why: String| SetupError::Unfinished { command: format!("{} {verb}", program.display()), why };
    command.args([verb, "-o", "json"]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().map_err(|error| failed(error.to_string()))?;
    if let Some((mut input, invitation)) = child.stdin.take().zip(invitation) {
        // A program that ends without reading says why.
        let _ = input.write_all(format!("{}\n", invitation.reveal()).as_bytes()).await;
    }
    let output = child.wait_with_output().await.map_err(|error| failed(error.to_string()))?;
    if !output.status.success() {
        let said = if output.stderr.is_empty() { &output.stdout } else { &output.stderr };
        return Err(failed(String::from_utf8_lossy(said).trim().to_owned()));
    }
    serde_json::from_slice(&output.stdout).map_err(|error| failed(format!("its answer is no JSON: {error}")))
}

/// Whether the agent connects in time. The next command of a script would otherwise find no machine.
async fn awaits_session(channel: Channel, node: String) -> bool {
    let deadline = Instant::now() + AGENT_WAIT;
    let mut nodes = NodeServiceClient::new(channel);
    while Instant::now() < deadline {
        let answer = nodes.get(v1::GetNodeRequest { node: node.clone(), options: None }).await;
        if answer.is_ok_and(|answer| answer.into_inner().node.is_some_and(|node| node.presence == "present")) {
            return true;
        }
        sleep(RETRY_PAUSE).await;
    }
    false
}

impl Joined {
    pub fn to_json(&self) -> Value {
        let Self { node_name, is_managed, is_connected, admin, account, .. } = self;
        json!({ "node_name": node_name, "managed": is_managed, "connected": is_connected, "admin": admin, "account": account })
    }

    pub fn to_text(&self) -> String {
        let Self { node_name, is_managed, is_connected, admin, account, .. } = self;
        let agent = match (is_connected, is_managed) {
            (true, true) => "Admins can patch it, and run commands on it as root.",
            (true, false) => "It accepts no patches; `managed = true` in its agent's config allows them.",
            (false, _) => {
                "Its agent has not connected: start it with `systemctl enable --now rollcall-node`, or read its log."
            }
        };
        format!(
            "This machine is the node {node_name}. {agent}\n\
             The user {account} is logged in as the admin {admin}.\n\n\
             To take over the machine's services:\n  rollcall discover --adopt\n\n\
             To add a machine or a peer later:\n  rollcall invite node\n  rollcall invite peer"
        )
    }
}
