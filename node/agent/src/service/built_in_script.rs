//! Runs code that is built into the agent for a unit that may have no group, with the environment of a pack's hooks.

use std::fs;
use std::os::unix::fs::chown;
use std::time::Duration;

use rollcall_release::{UnpackedPack, built_in_text};
use rollcall_steps::Hook;

use crate::context::node::NodeContext;
use crate::context::service::new_token;
use crate::host::process::Account;
use crate::host::systemd::UnitState;
use crate::tools::hooks::{HookEnd, HookEnvironment, HookReason, HookRun, Worker};
use crate::tools::releases::HookConfig;

/// BOUND: one run.
const LIMIT: Duration = Duration::from_secs(20);

/// What runs.
#[derive(Debug, Clone, Copy)]
pub(super) enum Script {
    /// The pack's hook `detect`.
    Detect,
    /// This text for `sh`, which may load the pack's files.
    Text(&'static str),
}

/// Runs a script that starts the server's own program, and so gets no more rights than the unit's main process has.
///
/// # Errors
/// Its user is unknown, or the pack can't be written.
pub(super) async fn run_as_server(
    node: &NodeContext,
    pack: &str,
    script: &'static str,
    unit: &UnitState,
) -> Result<HookEnd, String> {
    let user = Account::of_process(unit.main_pid).ok_or("the user of its main process is unknown")?;
    run_for_unit(node, pack, Script::Text(script), unit, Some(user).filter(|user| !user.is_own())).await
}

/// The user of the pack's hooks on a unit with this `User=` and this main process. `None` stands for the agent's own.
///
/// # Errors
/// The machine lacks the pack's usual user, and the server does not run as root.
pub(super) fn user_of_hooks(pack: &str, user_of_unit: &str, main_pid: u32) -> Result<Option<Account>, String> {
    let manifest: toml::Table = built_in_text(&format!("{pack}/rollcall.toml")).parse().unwrap_or_default();
    let usual_user = manifest.get("service").and_then(|table| table.get("user")?.as_str());
    let of_unit = || Account::find_by_name_or_id(user_of_unit).filter(|account| account.uid != 0);
    let as_root = || Account::of_process(main_pid).filter(|account| account.uid == 0);
    let or_usual = |usual: &str| Account::find(usual).or_else(|problem| as_root().ok_or(problem));
    usual_user.map(|usual| of_unit().map_or_else(|| or_usual(usual), Ok)).transpose()
}

/// Unpacks the pack, and runs the script as `user`, or else as the agent's user.
///
/// # Errors
/// The pack can't be written.
pub(super) async fn run_for_unit(
    node: &NodeContext,
    pack: &str,
    script: Script,
    unit: &UnitState,
    user: Option<Account>,
) -> Result<HookEnd, String> {
    let unpack = || {
        let unpacked = UnpackedPack::write(pack, &node.script_folder)?;
        fs::create_dir(unpacked.path().join("data"))?;
        fs::write(unpacked.path().join("config"), "")?;
        user.iter().try_for_each(|it| chown(unpacked.path().join("data"), Some(it.uid), Some(it.gid)))?;
        Ok::<_, std::io::Error>(unpacked)
    };
    let unpacked =
        unpack().map_err(|error| format!("can't write the pack into {}: {error}", node.script_folder.display()))?;
    let folder = unpacked.path();
    let environment = HookEnvironment {
        group: "discovered.default".parse().expect("this is a group's name"),
        node: node.name.clone(),
        data_dir: folder.join("data"),
        config: HookConfig { file: folder.join("config"), table: toml::Table::new() },
        config_types: Default::default(),
        status_file: folder.join("data/status"),
        package_path: folder.to_owned(),
        release: rollcall_ident::ReleaseIdent::PLACEHOLDER.to_owned(),
        unit: unit.id.parse().ok(),
        unit_command: unit.command.clone(),
        pid: Some(unit.main_pid),
        reason: HookReason::Start,
        step: None,
        is_in_turn: false,
    };
    let (path, worker) = match script {
        Script::Detect => (folder.join("hooks/detect"), None),
        Script::Text(text) => {
            ("/bin/sh".into(), Some(Worker { arguments: vec!["-c".to_owned(), text.to_owned()], input: None }))
        }
    };
    let (hook, log, folder, token) = (Hook::Detect, folder.join("log"), folder.to_owned(), new_token());
    Ok(HookRun { hook, path, folder, environment, timeout: LIMIT, user: Ok(user), log, token, worker }.run().await)
}
