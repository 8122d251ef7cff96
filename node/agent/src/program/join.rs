//! `rollcall-node join`: enrols the node in a secure cluster. The agent may be running.

use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result, anyhow};
use rollcall_daemon::output::Output;
use rollcall_proto::v1::NodeApplicant;
use rollcall_tls::secret_input::read_invitation;
use rollcall_tls::{EnrolError, InvitationKind};
use serde_json::json;

use crate::context::assignments::{Assignments, store_consent};
use crate::context::config::Config;
use crate::host::disk::{DataDirLock, DiskError, Identity, Layout, SessionMemory, create_data_dir};
use crate::tools::peers::{JoinSource, Joined};

/// Takes the invitation from the argument, the file, `ROLLCALL_JOIN` or standard input.
///
/// # Errors
/// The cause and the command that mends it. The node's former credentials are unchanged.
pub fn run(
    config: &Config,
    argument: Option<&str>,
    file: Option<&Path>,
    is_unmanaged: bool,
    output: Output,
) -> Result<ExitCode> {
    let invitation = match (&config.join, argument, file) {
        (Some(source @ JoinSource::Variable(_)), None, None) => source.read().context("ROLLCALL_JOIN")?,
        _ => read_invitation(InvitationKind::Node, argument, file)?,
    };
    let applicant =
        applicant(config).context("can't use the data folder; run this as the agent's user or with sudo")?;
    let (store, node_id) = (config.credential_store(), applicant.node_id.clone());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    // ORDER: a running agent connects as soon as it has a key, and must then know whether to accept assignments.
    let is_first_join = !store.has_certificate();
    if is_first_join || is_unmanaged {
        store_consent(&config.data_dir, !is_unmanaged)?;
    }
    let joined = runtime.block_on(store.join(invitation, applicant)).map_err(|error| match error {
        EnrolError::Unreachable(_) => {
            anyhow!("{error}\n  to join through a balancer or a NAT, set `endpoints` in {}", config.file.display())
        }
        error => error.into(),
    });
    if joined.is_err() && is_first_join {
        store_consent(&config.data_dir, false)?;
    }
    let (Joined { cluster_id, has_new_key, known_name }, name) = (joined?, config.name.as_str());
    if has_new_key {
        store_consent(&config.data_dir, !is_unmanaged)?;
    }
    if let Some(known) = known_name.filter(|known| !known.is_empty() && known != name) {
        eprintln!(
            "warning: the cluster knows this machine's key as node {known}. If the machine is a copy of that one, it stays \
             refused: stop the agent and the services that it supervises, move {} aside, and join again",
            config.data_dir.display()
        );
    }
    let is_managed = Assignments::load(config).is_managed();
    match output {
        Output::Text if has_new_key => println!("node {name} joined cluster {cluster_id}"),
        Output::Text => println!("node {name} has already joined cluster {cluster_id}"),
        Output::Json => {
            println!(
                "{:#}",
                json!({ "changed": has_new_key, "cluster_id": cluster_id, "node_id": node_id, "node_name": name, "managed": is_managed })
            );
        }
    }
    if matches!(output, Output::Text) {
        eprintln!("{}", consent_note(config, is_managed));
    }
    Ok(ExitCode::SUCCESS)
}

fn consent_note(config: &Config, is_managed: bool) -> String {
    let file = config.file.display();
    match (is_managed, config.managed) {
        (true, Some(_)) => {
            format!("the cluster's admins can assign services to this node, as `managed` in {file} says")
        }
        (true, None) => {
            "the cluster's admins can assign services to this node; `join --unmanaged` declines that".to_owned()
        }
        (false, _) => format!("this node accepts no assigned services; `managed = true` in {file} allows them"),
    }
}

fn applicant(config: &Config) -> Result<NodeApplicant, DiskError> {
    create_data_dir(&config.data_dir)?;
    let _setup = DataDirLock::for_setup(&config.data_dir)?;
    // The machine id only affects the identity's location, which is not used here.
    let identity = Identity::load_or_create(&config.data_dir, "")?;
    if identity.is_rewritten && rustix::process::geteuid().is_root() {
        // The agent may run as another user than this command.
        for path in ["identity", "identity.copy"].map(|name| config.data_dir.join(name)) {
            let changed = config.data_dir.metadata().and_then(|folder| lchown(&path, Some(folder.uid()), None));
            changed.map_err(DiskError::new("change the owner of", &path))?;
        }
    }
    let memory = Layout::open(&config.data_dir).ok().map(|layout| SessionMemory::load(&layout)).transpose()?;
    Ok(NodeApplicant {
        node_id: identity.node_id.to_string(),
        node_name: config.name.to_string(),
        last_epoch: memory.as_ref().map_or(0, SessionMemory::epoch),
        cluster_id: memory.as_ref().map_or("", SessionMemory::cluster_id).to_owned(),
    })
}
