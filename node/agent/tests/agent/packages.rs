//! Release checks at fetch time, and the archive formats that common tools produce.

use std::fs::{self, File, Permissions};
use std::io::Write;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output};

use flate2::Compression;
use flate2::write::GzEncoder;
use rollcall_proto::v1::report::Kind as Reported;
use rollcall_proto::v1::step_report::Event;
use rollcall_proto::v1::{Go, Phase, PrefetchReport};

use crate::support::{Coordinator, Machine, Package, Said, ident};

/// The reports about the fetch of version 2 so far.
fn reports(said: &Said) -> Vec<PrefetchReport> {
    let reports = said.reports.iter().filter_map(|report| match &report.kind {
        Some(Reported::Prefetch(prefetch)) => Some(prefetch.clone()),
        _ => None,
    });
    reports.collect()
}

/// Orders a fetch of version 2 and returns the first report.
async fn fetched(coordinator: &Coordinator) -> PrefetchReport {
    coordinator.order(|orders| orders.prefetch = ident(2));
    let said = coordinator.until("the report of the fetch", |said| !reports(said).is_empty()).await;
    reports(&said).remove(0)
}

async fn prefetch(machine: &Machine) -> PrefetchReport {
    let coordinator = Coordinator::start().await;
    let _agent = machine.start(&coordinator);
    fetched(&coordinator).await
}

/// The depot folder of version 2.
fn release(machine: &Machine) -> PathBuf {
    machine.depot().join(ident(2))
}

fn write_hook(release: &Path, name: &str, content: impl AsRef<[u8]>) {
    let path = release.join("hooks").join(name);
    fs::write(&path, content).unwrap();
    fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
}

/// The ELF header of a program for another processor.
fn foreign_program() -> Vec<u8> {
    let mut bytes = vec![0; 64];
    bytes[..6].copy_from_slice(b"\x7fELF\x02\x01");
    // An old Fujitsu processor that no emulator supports.
    bytes[18] = 54;
    bytes
}

#[tokio::test]
async fn release_that_cannot_start_is_refused_at_fetch() {
    type Spoil = fn(&Path);
    let cases: [(Spoil, &[&str]); 8] = [
        (|release| write_hook(release, "run", "#!/bin/sh\r\nexec sleep 1000\r\n"), &["hooks/run", "CRLF"]),
        (|release| write_hook(release, "run", "\u{feff}#!/bin/sh\n"), &["hooks/run", "byte order mark"]),
        (|release| write_hook(release, "init", foreign_program()), &["hooks/init", "processor 54"]),
        (|release| write_hook(release, "init", "#!/bin/sh\nport={{cfg.port}}\n"), &["hooks/init:2", "{{cfg.port}}"]),
        (|release| write_hook(release, "suitability.sh", "#!/bin/sh\n"), &["suitability.sh", "called suitability;"]),
        (|release| symlink("../gone", release.join("hooks/probe")).unwrap(), &["hooks/probe", "../gone"]),
        (
            |release| {
                let name = release.join("hooks/health-check");
                fs::rename(&name, release.join("hooks/health_check")).unwrap();
            },
            &["hooks/health_check", "called health-check;"],
        ),
        (
            |release| {
                let text = format!("ident = \"{}\"\n[service]\nuser = \"no-such-user\"\n", ident(2));
                fs::write(release.join("rollcall.toml"), text).unwrap();
            },
            &["rollcall.toml", "no-such-user", "no such user"],
        ),
    ];
    for (spoil, expected) in cases {
        let machine = Machine::with(&[Package::new(2)]);
        spoil(&release(&machine));
        let report = prefetch(&machine).await;
        assert_eq!(report.failure, "unfit", "{}", report.detail);
        for part in expected {
            assert!(report.detail.contains(part), "{part:?} isn't in: {}", report.detail);
        }
    }
}

#[tokio::test]
async fn step_to_an_unrunnable_release_leaves_the_service_running() {
    let machine = Machine::with(&[Package::new(1), Package::new(2)]);
    write_hook(&release(&machine), "run", "#!/bin/sh\r\nexec sleep 1000\r\n");
    let coordinator = Coordinator::start().await;
    let _agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    coordinator.order_step(2, Some(1), 20, Go::Prepare);
    let said = coordinator.until_event("failed", 1).await;
    let failed = said.step_events().find_map(|event| match event {
        Event::Failed(failed) => Some(failed.clone()),
        _ => None,
    });
    let failed = failed.unwrap();
    assert_eq!((failed.phase(), failed.reason.as_str()), (Phase::Preparing, "package_unavailable"));
    assert!(failed.detail.contains("hooks/run") && failed.detail.contains("CRLF"), "{}", failed.detail);
    assert!(said.is_healthy(1));
    assert_eq!((machine.starts("drain", 1), machine.starts("run", 1)), (0, 1));
}

#[tokio::test]
async fn mistake_in_the_manifest_is_explained() {
    for (line, advice) in [
        ("hooks.install.retries = \"3\"", "expected a whole number from 0; write: hooks.install.retries = 3"),
        ("reboot_exit_codes = [\"35\"]", "write: reboot_exit_codes = [35]"),
        ("reboots =\u{a0}true", "a no-break space (U+00A0); replace it with an ordinary space; write: reboots = true"),
    ] {
        let report = prefetch(&Machine::with(&[Package::new(2).manifest(line)])).await;
        assert!(report.detail.contains("rollcall.toml:2: ") && report.detail.ends_with(advice), "{}", report.detail);
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_release_without_room_is_refused_before_anything_is_written() {
    let machine = Machine::with(&[Package::new(2)]).small_disk("1m");
    fs::write(release(&machine).join("seed.db"), vec![1; 2 << 20]).unwrap();
    let coordinator = Coordinator::start().await;
    let agent = machine.start(&coordinator);
    let report = fetched(&coordinator).await;
    assert_eq!(report.failure, "no_room");
    assert!(report.detail.contains("2.") && report.detail.contains("MiB"), "{}", report.detail);
    assert!(!report.detail.contains(".new"), "{}", report.detail);
    assert_eq!(fs::read_dir(agent.sees(&machine.data()).join("pkgs/.new")).unwrap().count(), 0);
}

#[tokio::test]
#[ignore = "needs root"]
async fn noexec_disk_is_reported() {
    let machine = Machine::with(&[Package::new(2)]).small_disk("1m,noexec");
    let report = prefetch(&machine).await;
    assert_eq!(report.failure, "unfit");
    assert!(report.detail.contains("mounted noexec"), "{}", report.detail);
}

#[tokio::test]
async fn user_created_by_install_may_be_missing_at_fetch() {
    let package = Package::new(2).manifest("[service]\nuser = \"no-such-user\"\n");
    let machine = Machine::with(&[package.hook("install", "useradd --system no-such-user")]);
    let report = prefetch(&machine).await;
    assert_eq!(report.failure, "", "{}", report.detail);
}

#[tokio::test]
async fn a_release_that_is_too_large_is_refused_at_once() {
    let machine = Machine::with(&[Package::new(2)]);
    // The file is sparse, so it uses no disk space.
    File::create(release(&machine).join("seed.db")).unwrap().set_len(17 << 30).unwrap();
    let report = prefetch(&machine).await;
    assert_eq!(report.failure, "damaged");
    assert!(report.detail.contains("seed.db") && report.detail.contains("bytes"), "{}", report.detail);
}

/// A folder of version 2 as an archive's entries, below `top`.
fn entries(top: &str) -> tar::Builder<Vec<u8>> {
    let folder = tempfile::tempdir().unwrap();
    Package::new(2).write_to(folder.path());
    let mut builder = tar::Builder::new(Vec::new());
    builder.append_dir_all(top, folder.path()).unwrap();
    builder
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn header(kind: tar::EntryType, bytes: usize) -> tar::Header {
    let mut header = tar::Header::new_ustar();
    header.set_entry_type(kind);
    header.set_mode(0o644);
    header.set_size(bytes as u64);
    header
}

fn append(builder: &mut tar::Builder<Vec<u8>>, path: &str, content: &[u8]) {
    builder.append_data(&mut header(tar::EntryType::Regular, content.len()), path, content).unwrap();
}

/// Installs the archive and returns the release's folder on the node.
async fn installed(machine: &Machine, archive: &[u8]) -> PathBuf {
    let path = machine.depot().join(format!("{}.tar.gz", ident(2)));
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, archive).unwrap();
    let report = prefetch(machine).await;
    assert_eq!(report.failure, "", "{}", report.detail);
    machine.data().join("pkgs").join(ident(2))
}

#[tokio::test]
async fn all_members_of_a_gzip_file_are_read() {
    // Two cases: one archive split at an arbitrary byte, and two concatenated archives.
    let mut builder = entries(".");
    append(&mut builder, "data/seed.db", b"seed");
    let tar = builder.into_inner().unwrap();
    let (front, back) = tar.split_at(3000);
    let cut = [gzip(front), gzip(back)].concat();
    let mut second = tar::Builder::new(Vec::new());
    append(&mut second, "data/seed.db", b"seed");
    let joined = [gzip(&entries(".").into_inner().unwrap()), gzip(&second.into_inner().unwrap())].concat();
    for archive in [cut, joined] {
        let machine = Machine::new();
        let folder = installed(&machine, &archive).await;
        assert_eq!(fs::read(folder.join("data/seed.db")).unwrap(), b"seed");
    }
}

#[tokio::test]
async fn top_folder_is_stripped_and_the_last_duplicate_entry_wins() {
    let mut builder = entries("app-2.0");
    append(&mut builder, "app-2.0/seed.db", b"old");
    append(&mut builder, "app-2.0/seed.db", b"new");
    // GNU tar writes this for a file that is named twice.
    let mut link = header(tar::EntryType::Link, 0);
    builder.append_link(&mut link, "app-2.0/hooks/run", "app-2.0/hooks/run").unwrap();
    let machine = Machine::new();
    let folder = installed(&machine, &gzip(&builder.into_inner().unwrap())).await;
    assert_eq!(fs::read(folder.join("seed.db")).unwrap(), b"new");
    let run = folder.join("hooks/run");
    assert!(fs::read_to_string(&run).unwrap().contains("sleep 1000"));
    assert_ne!(fs::metadata(run).unwrap().permissions().mode() & 0o100, 0);
}

#[tokio::test]
async fn sparse_files_are_restored() {
    // The format of macOS's tar and `tar --sparse --format=posix`: a map, followed by the data between the holes.
    let mut builder = entries(".");
    let size = (1 << 20) + 9;
    let real_size = size.to_string();
    let headers: [(&str, &[u8]); 4] = [
        ("GNU.sparse.major", b"1"),
        ("GNU.sparse.minor", b"0"),
        ("GNU.sparse.name", b"data/seed.db"),
        ("GNU.sparse.realsize", real_size.as_bytes()),
    ];
    builder.append_pax_extensions(headers).unwrap();
    let mut content = format!("2\n4096\n5\n{}\n4\n", 1 << 20).into_bytes();
    content.resize(512, 0);
    content.extend_from_slice(b"begin end");
    content.truncate(512 + 9);
    append(&mut builder, "data/GNUSparseFile.0/seed.db", &content);
    let archive = builder.into_inner().unwrap();

    let mut expected = vec![0; size];
    expected[4096..4101].copy_from_slice(b"begin");
    expected[1 << 20..(1 << 20) + 4].copy_from_slice(b" end");
    let machine = Machine::new();
    let folder = installed(&machine, &gzip(&archive)).await;
    assert!(fs::read(folder.join("data/seed.db")).unwrap() == expected, "it isn't what was packed");
    assert!(!folder.join("data/GNUSparseFile.0").exists());
}

/// An agent that is killed on drop.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Starts the agent with umask 077.
fn start_with_strict_umask(machine: &Machine, coordinator: &Coordinator) -> Running {
    let agent = machine.command(&[coordinator.address()]);
    let mut command = Command::new("sh");
    command.args(["-c", "umask 077 && exec \"$0\" \"$@\""]).arg(agent.get_program()).args(agent.get_args());
    for (name, value) in agent.get_envs() {
        command.env(name, value.unwrap_or_default());
    }
    Running(command.spawn().unwrap())
}

#[tokio::test]
async fn release_for_a_user_that_cannot_reach_it_is_unfit() {
    let is_root = rustix::process::geteuid().is_root();
    let (user, cause) = if is_root { ("nobody", "it can't enter") } else { ("root", "run the agent as root") };
    let machine = Machine::with(&[Package::new(2).manifest(&format!("[service]\nuser = \"{user}\"\n"))]);
    fs::set_permissions(machine.path(), Permissions::from_mode(0o700)).unwrap();
    let coordinator = Coordinator::start().await;
    let _agent = machine.start(&coordinator);
    let report = fetched(&coordinator).await;
    assert_eq!(report.failure, "unfit");
    assert!(report.detail.contains(cause), "{}", report.detail);
}

#[tokio::test]
async fn release_for_a_reader_that_the_machine_lacks_is_unfit() {
    let machine = Machine::with(&[Package::new(2).manifest("[service]\nreaders = [\"group:no-such-group\"]\n")]);
    let coordinator = Coordinator::start().await;
    let _agent = machine.start(&coordinator);
    let report = fetched(&coordinator).await;
    assert_eq!(report.failure, "unfit");
    assert!(report.detail.contains("\"group:no-such-group\", but this machine has no such"), "{}", report.detail);
}

#[tokio::test]
async fn adopted_release_that_an_earlier_agent_left_open_is_closed_at_the_start() {
    let machine = Machine::new();
    let stored = |version| machine.data().join("pkgs").join(ident(version));
    Package::new(1).write_to(&stored(1));
    Package::new(2).manifest("[[packages]]\nname = \"redis\"\nversion = \"1\"\n").write_to(&stored(2));
    fs::write(stored(2).join("rollcall-pack.toml"), "pack = \"generic\"\n").unwrap();
    for version in [1, 2] {
        fs::set_permissions(stored(version), Permissions::from_mode(0o755)).unwrap();
    }
    let coordinator = Coordinator::start().await;
    let _agent = machine.start(&coordinator);
    coordinator.until("the first status", |said| said.status().is_some()).await;
    let mode = |version| fs::metadata(stored(version)).unwrap().permissions().mode() & 0o777;
    assert_eq!([mode(1), mode(2)], [0o755, 0o700]);
}

#[tokio::test]
#[ignore = "needs root"]
async fn the_services_user_reaches_its_release_whatever_the_umask_is() {
    let machine = Machine::with(&[Package::new(2).manifest("[service]\nuser = \"nobody\"\n")]);
    // The agent does not change the mode of folders outside its own.
    fs::set_permissions(machine.path(), Permissions::from_mode(0o700)).unwrap();
    let coordinator = Coordinator::start().await;
    let _agent = start_with_strict_umask(&machine, &coordinator);
    let report = fetched(&coordinator).await;
    assert_eq!(report.failure, "unfit");
    let closed = format!("it can't enter {}, ", machine.path().display());
    assert!(report.detail.contains(&closed), "{closed:?} isn't in: {}", report.detail);

    fs::set_permissions(machine.path(), Permissions::from_mode(0o755)).unwrap();
    let said = coordinator.until("the release to be fetched", |said| reports(said).len() > 1).await;
    assert_eq!(reports(&said)[1].failure, "", "{}", reports(&said)[1].detail);
    let hooks = machine.data().join("pkgs").join(ident(2)).join("hooks");
    for folder in hooks.ancestors().take_while(|folder| *folder != machine.data()) {
        let mode = fs::metadata(folder).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode, 0o755, "{}", folder.display());
    }
}

fn check(release: &Path) -> Output {
    Command::new(env!("CARGO_BIN_EXE_rollcall-node")).arg("check").arg(release).output().unwrap()
}

#[test]
fn a_release_is_checked_without_a_cluster() {
    let machine = Machine::with(&[Package::new(2).manifest("[service]\nuser = \"no-such-user\"\n")]);
    let folder = release(&machine);
    let output = check(&folder);
    let (found, notes) = (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap());
    assert!(output.status.success(), "{found}{notes}");
    let digest = rollcall_node::tools::releases::digest_of_tree(&folder).unwrap();
    assert_eq!(found, format!("{} {digest}\n", ident(2)));
    assert!(
        notes.lines().any(|line| line.starts_with("note: rollcall.toml:") && line.contains("no-such-user")),
        "{notes}"
    );

    write_hook(&folder, "run", "#!/bin/sh\r\n");
    write_hook(&folder, "Probe", "#!/bin/sh\n");
    write_hook(&folder, "init", "#!/usr/bin/no-such-shell\n{{cfg.port}}\n");
    let output = check(&folder);
    let (found, notes) = (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap());
    assert_eq!(output.status.code(), Some(1));
    let places: Vec<_> = found.lines().map(|line| line.split(": ").next().unwrap()).collect();
    assert_eq!(places, ["hooks/Probe", "hooks/init:2", "hooks/run"], "{found}");
    assert!(notes.contains("note: hooks/init: its interpreter /usr/bin/no-such-shell"), "{notes}");
}

#[test]
fn an_archive_is_checked_as_a_folder_is() {
    let dir = tempfile::tempdir().unwrap();
    let archive = dir.path().join("app-2.0.tgz");
    let mut builder = entries("app-2.0");
    fs::write(&archive, gzip(builder.get_ref())).unwrap();
    let output = check(&archive);
    let digest = blake3::hash(&fs::read(&archive).unwrap()).to_hex();
    assert_eq!(String::from_utf8(output.stdout).unwrap(), format!("{} {digest}\n", ident(2)));

    append(&mut builder, "app-2.0/hooks/health_check", b"#!/bin/sh\n");
    builder.append_link(&mut header(tar::EntryType::Symlink, 0), "app-2.0/hooks/probe", "gone").unwrap();
    fs::write(&archive, gzip(&builder.into_inner().unwrap())).unwrap();
    let output = check(&archive);
    let found = String::from_utf8(output.stdout).unwrap();
    // An extra file is allowed if the correctly named hook exists too.
    assert!(found.starts_with("hooks/probe: it is a link to gone") && found.lines().count() == 1, "{found}");
    assert_eq!(output.status.code(), Some(1));

    let output = check(&dir.path().join("nothing"));
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8(output.stderr).unwrap().contains("nothing"));
}
