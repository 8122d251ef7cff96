//! Tests the supervisor with a real process.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Mutex;

use rollcall_ident::{GroupName, MachineId, Millis, ReleaseIdent};

use super::*;
use crate::context::hook_configs::Configs;
use crate::context::node::{FenceFloor, NodeContext};
use crate::context::outbox::Outbox;
use crate::context::sequencer::Sequencer;
use crate::host::disk::{Identity, Layout, boot_id};
use crate::host::process::read_stat;
use crate::tools::metrics::Metrics;
use crate::tools::reboot::Rebooter;
use crate::tools::releases::{PackageStore, Source};

const LIMIT: Duration = Duration::from_secs(20);

fn context(dir: &Path) -> Arc<ServiceContext> {
    let layout = Layout::prepare(dir).unwrap();
    let identity = Identity::load_or_create(layout.root(), "machine").unwrap();
    let node = NodeContext {
        data_dir: Default::default(),
        feature_level: watch::Sender::new(0),
        losses_changed: Default::default(),
        name: "n1".parse().unwrap(),
        node_id: identity.node_id,
        identity_locus: identity.place.locus(),
        machine_id: MachineId::Given("machine".to_owned()),
        hosts_peer: None,
        boot_id: boot_id().unwrap(),
        labels: BTreeMap::new(),
        units: Default::default(),
        spared_units: Vec::new(),
        serving_deadline: LIMIT,
        script_folder: layout.packages(),
        rebooter: Rebooter::new(Vec::new(), Millis(0), Millis(0)),
        boot_watch: Default::default(),
        outbox: Outbox::default(),
        fence: FenceFloor::default(),
        is_confirmed: watch::Sender::new(true),
        fetching: tokio::sync::Mutex::default(),
        downloader: Default::default(),
        in_use: Mutex::default(),
        sequencer: Sequencer::new(boot_id().unwrap()),
        sites: Default::default(),
        scan_timing: Default::default(),
        metrics: Metrics::default(),
    };
    let group: GroupName = "app.default".parse().unwrap();
    let service = layout.prepare_service(&group).unwrap();
    Arc::new(ServiceContext {
        node: Arc::new(node),
        group,
        configs: Configs::new(service.root().to_owned(), toml::Table::new()),
        layout: service,
        store: PackageStore::open(&layout.packages()).unwrap(),
        source: Source::Dir(dir.join("depot")),
        unit: None,
        process: Default::default(),
        preflight_turn: Arc::default(),
        fresh_checks: Default::default(),
        packages: Default::default(),
        log_file: Default::default(),
        health_check_interval: Millis::from_secs(1),
    })
}

/// Creates a release with `run` as the body of its `run` hook.
fn release(context: &ServiceContext, dir: &Path, manifest: &str, run: &str) -> Arc<Release> {
    let ident: ReleaseIdent = "acme/app/1.0/20260101000000".parse().unwrap();
    let folder = dir.join("pkgs").join(ident.to_string());
    fs::create_dir_all(folder.join("hooks")).unwrap();
    fs::write(folder.join("rollcall.toml"), format!("ident = \"{ident}\"\n{manifest}")).unwrap();
    fs::write(folder.join("hooks/run"), format!("#!/bin/sh\n{run}\n")).unwrap();
    fs::set_permissions(folder.join("hooks/run"), fs::Permissions::from_mode(0o755)).unwrap();
    Arc::new(context.load(&ident).unwrap())
}

async fn wait_for_file(path: &Path) {
    let begun = std::time::Instant::now();
    while !path.exists() {
        assert!(begun.elapsed() < LIMIT, "{} hasn't come", path.display());
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn kill_now_affects_only_a_stop_in_progress() {
    let dir = tempfile::tempdir().unwrap();
    let context = context(dir.path());
    let run = "trap 'touch asked' TERM; touch ready; while :; do sleep 0.02; done";
    let release = release(&context, dir.path(), "[service]\nstop_timeout = \"1h\"\n", run);
    let folder = context.layout.root().to_owned();
    let supervisor = Supervisor::spawn(context, None);
    supervisor.keep_up(release, HookReason::Start).await;
    wait_for_file(&folder.join("ready")).await;
    // No stop is in progress, so this must affect neither the process nor the next stop.
    supervisor.kill_now();
    let pid = supervisor.view().borrow().instance.as_ref().unwrap().pid;
    let (warning, warned) = oneshot::channel();
    let before_kill = Box::new(move || warning.send(read_stat(pid).is_some_and(|stat| !stat.is_zombie)).unwrap());
    let stopping = tokio::spawn({
        let supervisor = supervisor.clone();
        async move { supervisor.stop(before_kill).await }
    });
    wait_for_file(&folder.join("asked")).await;
    assert!(!stopping.is_finished() && supervisor.view().borrow().instance.is_some());
    supervisor.kill_now();
    let stopped = tokio::time::timeout(LIMIT, stopping).await.unwrap().unwrap().unwrap();
    assert_eq!(stopped, Stopped { killed: true });
    assert_eq!(warned.await, Ok(true), "the caller hears of the kill while the process lives");
    assert!(supervisor.view().borrow().instance.is_none());
}
