//! Checking and packing a release for an upload.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

use std::fs::{self, File, Permissions};
use std::io::{Read as _, Seek as _};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rollcall_ident::{Digest, ReleaseIdent};
use rollcall_release::{Draft, DraftError, Durability, Found, check_release, copy_or_unpack};
use tempfile::TempDir;

const NOW: &str = "20260101000000";
const MANIFEST: &str = "ident = 'acme/app/1.0' # ours\n[service]\nstop_signal = 'INT'\n";

fn write(folder: &Path, name: &str, content: impl AsRef<[u8]>, mode: u32) {
    let path = folder.join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, content).unwrap();
    fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
}

fn release() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), "rollcall.toml", MANIFEST, 0o644);
    write(dir.path(), "hooks/run", "#!/bin/sh\n", 0o755);
    write(dir.path(), &format!("lib/{}/ä b", "long".repeat(40)), "data", 0o644);
    fs::create_dir(dir.path().join("empty")).unwrap();
    symlink("./hooks//run", dir.path().join("start")).unwrap();
    symlink(format!("lib/./{}", "long".repeat(40)), dir.path().join("far")).unwrap();
    dir
}

fn contents(path: &Path) -> Digest {
    Draft::open(path, NOW).unwrap().contents()
}

fn packed(draft: &Draft, ident: &ReleaseIdent) -> Vec<u8> {
    let (mut archive, mut bytes) = (draft.archive(ident, u64::MAX).unwrap(), Vec::new());
    archive.file.rewind().unwrap();
    archive.file.read_to_end(&mut bytes).unwrap();
    assert_eq!((archive.digest.0, archive.bytes), (blake3::hash(&bytes).into(), bytes.len() as u64));
    bytes
}

fn pack(path: &Path) -> Vec<u8> {
    let draft = Draft::open(path, NOW).unwrap();
    packed(&draft, draft.ident())
}

fn save(dir: &TempDir, archive: &[u8]) -> PathBuf {
    write(dir.path(), "release.tar.zst", archive, 0o644);
    dir.path().join("release.tar.zst")
}

#[test]
fn archive_ignores_times_and_modes_that_make_nothing_private() {
    let (one, other) = (release(), release());
    write(other.path(), "hooks/run", "#!/bin/sh\n", 0o705);
    write(other.path(), "rollcall.toml", MANIFEST, 0o600);
    File::open(other.path().join("hooks/run")).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
    assert_eq!(pack(one.path()), pack(other.path()));
}

#[test]
fn archive_has_the_timestamp_and_the_same_contents_and_the_folder_is_unchanged() {
    let (dir, out, unpacked) = (release(), tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let text = format!("\u{feff}# ä\r\n{}", MANIFEST.replace('\n', "\r\n"));
    write(dir.path(), "rollcall.toml", &text, 0o644);
    let draft = Draft::open(dir.path(), NOW).unwrap();
    assert_eq!((draft.ident().to_string(), draft.has_timestamp()), (format!("acme/app/1.0/{NOW}"), false));
    let later: ReleaseIdent = "acme/app/1.0/20270101000000".parse().unwrap();
    let bytes = packed(&draft, &later);
    let archive = save(&out, &bytes);

    let checked = check_release(&archive).unwrap();
    assert_eq!((checked.ident, checked.problems), (Some(later.clone()), Vec::new()));
    assert_eq!(contents(&archive), draft.contents());
    assert_eq!(pack(&archive), bytes, "an archive with a timestamp is uploaded as it is");
    copy_or_unpack(&Found::TarZst(archive), unpacked.path(), Durability::Temporary).unwrap();
    let manifest = |dir: &TempDir| fs::read_to_string(dir.path().join("rollcall.toml")).unwrap();
    assert_eq!(manifest(&unpacked), text.replace("'acme/app/1.0'", &format!("\"{later}\"")));
    assert_eq!(manifest(&dir), text);
}

#[test]
fn archive_without_a_timestamp_is_packed_like_its_folder() {
    let (dir, out) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    write(dir.path(), "rollcall.toml", MANIFEST, 0o644);
    let mut builder = tar::Builder::new(Vec::new());
    builder.append_dir_all("app-1.0", dir.path()).unwrap();
    let archive = save(&out, &zstd::encode_all(&builder.into_inner().unwrap()[..], 1).unwrap());
    assert_eq!(pack(&archive), pack(dir.path()));
}

#[test]
fn every_change_of_the_files_changes_the_contents() {
    let changes: [fn(&Path); 7] = [
        |_| {},
        |dir| write(dir, "hooks/run", "#!/bin/sh\n\n", 0o755),
        |dir| write(dir, "new", "", 0o644),
        |dir| write(dir, "new", "", 0o755),
        |dir| fs::create_dir(dir.join("new")).unwrap(),
        |dir| write(dir, "rollcall.toml", MANIFEST.replace("1.0", "1.1"), 0o644),
        |dir| write(dir, "rollcall.toml", MANIFEST.replace("INT", "HUP"), 0o644),
    ];
    let mut seen = Vec::new();
    for change in changes {
        let dir = release();
        change(dir.path());
        assert!(!seen.contains(&contents(dir.path())), "change {}", seen.len());
        seen.push(contents(dir.path()));
    }
}

/// Stored releases keep this digest, so its definition must never change.
#[test]
fn golden_contents() {
    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), "rollcall.toml", format!("ident = 'acme/app/1.0/{NOW}'"), 0o755);
    write(dir.path(), "bin/a", "hello", 0o755);
    write(dir.path(), "bin/.DS_Store", "", 0o644);
    let mut bytes = Vec::new();
    for (kind, path, content) in
        [(b'd', "bin", ""), (b'x', "bin/a", "hello"), (b'f', "rollcall.toml", "ident = \"acme/app/1.0\"")]
    {
        bytes.push(kind);
        for text in [path, content] {
            bytes.extend((text.len() as u64).to_le_bytes());
            bytes.extend(text.as_bytes());
        }
    }
    assert_eq!(contents(dir.path()).0, *blake3::hash(&bytes).as_bytes());
}

#[test]
fn only_what_every_node_refuses_is_refused() {
    let dir = release();
    write(dir.path(), "rollcall.toml", format!("{MANIFEST}user = 'no-such-user'\n"), 0o644);
    write(dir.path(), "hooks/drain", "#!/usr/bin/no-such-shell\n", 0o755);
    fs::remove_file(dir.path().join("hooks/run")).unwrap();
    assert!(!Draft::open(dir.path(), NOW).unwrap().has_run_hook());

    write(dir.path(), "rollcall.toml", format!("{MANIFEST}usr = 'app'\n"), 0o644);
    write(dir.path(), "hooks/health_check", "#!/bin/sh\n", 0o755);
    write(dir.path(), "hooks/run", "#!/bin/sh\r\n", 0o644);
    let error = Draft::open(dir.path(), NOW).unwrap_err().to_string();
    for problem in ["rollcall.toml:4: service.usr", "has to be called health-check", "is not executable", "CRLF"] {
        assert!(error.contains(problem), "{problem}: {error}");
    }
    write(dir.path(), "rollcall.toml", "ident = 'app'", 0o644);
    assert!(Draft::open(dir.path(), NOW).unwrap_err().to_string().contains("is not origin/name/version"));
    symlink("/etc", dir.path().join("out")).unwrap();
    assert!(Draft::open(dir.path(), NOW).unwrap_err().to_string().contains("leads out of the release"));
}

#[test]
fn packing_stops_at_the_limit_and_notices_a_change() {
    let (dir, mut random) = (release(), vec![0; 1 << 20]);
    blake3::Hasher::new().finalize_xof().fill(&mut random);
    write(dir.path(), "random", random, 0o644);
    let size = pack(dir.path()).len() as u64;
    let draft = Draft::open(dir.path(), NOW).unwrap();
    assert_eq!(draft.archive(draft.ident(), size).unwrap().bytes, size);
    assert!(matches!(draft.archive(draft.ident(), size - 1), Err(DraftError::TooLarge(_))));
    write(dir.path(), "random", "rebuilt", 0o644);
    assert!(matches!(draft.archive(draft.ident(), size), Err(DraftError::Changed)));
}

#[test]
fn files_that_often_hold_secrets_are_named() {
    let dir = release();
    for name in [".git/config", "api/.env.production", ".env.example", ".gitignore"] {
        write(dir.path(), name, "", 0o644);
    }
    assert_eq!(Draft::open(dir.path(), NOW).unwrap().likely_secrets(), [".git", "api/.env.production"].map(Path::new));
}

#[test]
fn private_files_stay_private_in_a_folder_and_in_its_archive_whatever_the_manifests_mode_is() {
    for manifest_mode in [0o644, 0o640, 0o600] {
        let dir = tempfile::tempdir().unwrap();
        write(dir.path(), "rollcall.toml", format!("ident = 'acme/app/1.0/{NOW}'"), manifest_mode);
        write(dir.path(), "hooks/run", "#!/bin/sh\n", 0o700);
        for (name, mode) in [("key", 0o600), ("for-group", 0o640), ("secrets/token", 0o644), ("public", 0o644)] {
            write(dir.path(), name, "", mode);
        }
        fs::set_permissions(dir.path().join("secrets"), Permissions::from_mode(0o700)).unwrap();
        let mut builder = tar::Builder::new(Vec::new());
        builder.append_dir_all(".", dir.path()).unwrap();
        let by_tar = tempfile::tempdir().unwrap();
        let by_upload = tempfile::tempdir().unwrap();
        let archive = save(&by_tar, &zstd::encode_all(&builder.into_inner().unwrap()[..], 1).unwrap());
        assert_eq!(contents(&archive), contents(dir.path()));
        let uploaded = save(&by_upload, &pack(dir.path()));
        for form in [Found::Folder(dir.path().to_owned()), Found::TarZst(archive), Found::TarZst(uploaded)] {
            let unpacked = tempfile::tempdir().unwrap();
            copy_or_unpack(&form, unpacked.path(), Durability::Temporary).unwrap();
            let mode = |name: &str| unpacked.path().join(name).metadata().unwrap().permissions().mode() & 0o777;
            let modes = ["key", "for-group", "secrets/token", "hooks/run", "public"].map(mode);
            assert_eq!(modes, [0o600, 0o600, 0o600, 0o700, 0o644], "{form:?} with {manifest_mode:o}");
        }
    }
}

/// Stored releases have this digest, which has never covered the privacy of hooks.
#[test]
fn private_hook_keeps_the_contents() {
    let dir = release();
    let before = contents(dir.path());
    write(dir.path(), "hooks/run", "#!/bin/sh\n", 0o700);
    assert_eq!(contents(dir.path()), before);
}
