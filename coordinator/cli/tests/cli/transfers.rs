//! Uploads and downloads that are slow, break off, or arrive damaged.

use std::fs;
use std::time::Duration;

use tempfile::TempDir;
use tonic::{Code, Status};

use crate::fake::{Fake, refusal};
use crate::{code, run, stderr, stdout};

const IDENT: &str = "acme/app/1.0/20260101000000";

/// A release with `bytes` of data that does not compress.
fn release(ident: &str, bytes: usize) -> TempDir {
    let (dir, mut data) = (tempfile::tempdir().unwrap(), vec![0; bytes]);
    blake3::Hasher::new().finalize_xof().fill(&mut data);
    fs::write(dir.path().join("data"), data).unwrap();
    fs::write(dir.path().join("rollcall.toml"), format!("ident = '{ident}'")).unwrap();
    dir
}

fn assert_has_whole_archive(fake: &Fake) {
    let store = &fake.script().store;
    assert_eq!(blake3::hash(&store.archive).to_string(), store.offer.digest);
    assert_eq!(store.archive.len() as u64, store.offer.size_bytes);
}

#[test]
fn upload_outlasts_the_timeout_and_goes_on_at_the_next_peer() {
    let (first, second, dir) = (Fake::start(), Fake::start(), release(IDENT, 1 << 20));
    first.script().pace = Duration::from_millis(400);
    first.script().store.upload_errors.push_back(refusal(Code::Unavailable, "no_leader", "the leader is gone"));
    let endpoints = format!("{},{}", first.endpoint(), second.endpoint());
    let output = run(&endpoints, &format!("--timeout 2s package upload {}", dir.path().display()));
    assert_eq!(
        stdout(&output),
        format!("{IDENT} uploaded (1.0 MiB) at revision {}\n", crate::samples::REVISION),
        "{}",
        stderr(&output)
    );
    assert_has_whole_archive(&first);
    assert_has_whole_archive(&second);
}

#[test]
fn upload_takes_another_timestamp_if_its_own_was_taken_meanwhile() {
    let (fake, dir, free) = (Fake::start(), release("acme/app/1.0", 0), "acme/app/1.0/20990101000000");
    let taken = || refusal(Code::AlreadyExists, "ident_taken", "it has other contents");
    fake.script().store.free_ident = Some(free.to_owned());
    fake.script().store.upload_errors.push_back(taken());
    let line = format!("package upload {}", dir.path().display());
    assert!(stdout(&run(&fake.endpoint(), &line)).starts_with(&format!("{free} uploaded")));

    fake.script().store.upload_errors.push_back(taken());
    let output = run(&fake.endpoint(), &line);
    assert!(code(&output) == 1 && stderr(&output).contains("ident_taken"), "a refusal without a way out is final");
}

#[test]
fn dry_run_and_a_broken_release_send_no_archive() {
    let (fake, dir) = (Fake::start(), release(IDENT, 0));
    let upload = |options: &str| run(&fake.endpoint(), &format!("package upload {}{options}", dir.path().display()));
    fs::write(dir.path().join(".env"), "").unwrap();
    let output = upload(" --dry-run");
    assert!(stdout(&output).contains("would be uploaded") && stderr(&output).contains("holds .env"));
    let output = upload(" --channel nowhere");
    assert!(code(&output) == 1 && stderr(&output).contains("rollcall channel create nowhere"));
    fs::remove_file(dir.path().join("rollcall.toml")).unwrap();
    let output = upload("");
    assert!(code(&output) == 2 && stderr(&output).contains("rollcall package init"));
    assert!(fake.script().store.archive.is_empty());
}

#[test]
fn watch_promotes_nothing_if_no_peer_can_follow_the_release() {
    let peers = [Fake::start(), Fake::start()];
    let endpoints = format!("{},{}", peers[0].endpoint(), peers[1].endpoint());
    let output = run(&endpoints, &format!("package promote {IDENT} stable --watch"));
    assert!(code(&output) == 1 && stderr(&output).contains("--watch needs a peer of version 0.8"), "{output:?}");
    assert!(peers.iter().all(|peer| peer.script().digests.is_empty()));
}

#[test]
fn download_resumes_at_the_next_peer_and_keeps_only_a_verified_archive() {
    let (peers, dir, out) = ([Fake::start(), Fake::start()], release(IDENT, 200_000), tempfile::tempdir().unwrap());
    for peer in &peers {
        assert_eq!(code(&run(&peer.endpoint(), &format!("package upload {}", dir.path().display()))), 0);
    }
    let ([first, second], archive) = (&peers, peers[0].script().store.archive.clone());
    let endpoints = format!("{},{}", first.endpoint(), second.endpoint());
    let download = |name: &str| run(&endpoints, &format!("package download {IDENT} {}/{name}", out.path().display()));
    let saved = |name: &str| fs::read(out.path().join(name)).unwrap();

    first.script().store.breaks_at = Some(100_000);
    assert_eq!(code(&download("resumed.tar.zst")), 0);
    assert_eq!((saved("resumed.tar.zst"), &second.script().store.offsets[..]), (archive.clone(), &[100_000][..]));
    assert_eq!(code(&download("resumed.tar.zst")), 2, "it replaces no file");

    first.script().store.breaks_at = None;
    first.script().refusals.push_back(Status::data_loss("the copy is damaged"));
    assert_eq!(code(&download("")), 0);
    assert_eq!(saved("app-1.0-20260101000000.tar.zst"), archive);

    first.script().store.archive[7] ^= 1;
    assert_eq!(code(&download("unpacked --unpack")), 0);
    assert_eq!(saved("unpacked/data"), fs::read(dir.path().join("data")).unwrap());

    second.script().store.archive[7] ^= 1;
    let output = download("damaged.tar.zst");
    assert!(code(&output) == 1 && stderr(&output).contains("is damaged"), "{}", stderr(&output));
    assert_eq!(fs::read_dir(out.path()).unwrap().count(), 3);
}
