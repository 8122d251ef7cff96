//! Releases that the CLI uploads and that agents fetch from the peers.

use std::cell::Cell;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::fails;
use crate::traced_cluster::{TracedCluster, assert_mentions, ident};

/// Adds a node whose service names no source.
fn add_node(cluster: &mut TracedCluster, max_rate: &str) {
    cluster.add_node_with(&["web"], |config| {
        config.service[0].source.clear();
        config.download.insert("max_rate".to_owned(), max_rate.to_owned());
    });
}

fn upload(cluster: &TracedCluster, folder: &Path) -> Value {
    cluster.json(&format!("package upload {}", folder.display()))
}

/// Uploads release 1 of `web` with `bytes` of random data. Returns its folder, and its file on each peer.
fn upload_with_data(cluster: &mut TracedCluster, bytes: u64) -> (PathBuf, Vec<PathBuf>) {
    cluster.group("web", "max_parallel = 2\nmax_unavailable = 2");
    cluster.release("web", 1, "", &[]);
    let folder = cluster.path("depot").join(ident("web", 1));
    io::copy(&mut File::open("/dev/urandom").unwrap().take(bytes), &mut File::create(folder.join("data")).unwrap())
        .unwrap();
    let digest = upload(cluster, &folder)["digest"].as_str().unwrap().to_owned();
    let copies: Vec<_> = cluster.peers.machines.iter().map(|peer| peer.dir.join("releases").join(&digest)).collect();
    cluster.until("every peer has the release", |_| copies.iter().all(|copy| copy.exists()));
    (folder, copies)
}

fn flip_a_bit(path: &Path) {
    let (file, mut byte) = (File::options().read(true).write(true).open(path).unwrap(), [0]);
    file.read_exact_at(&mut byte, 1000).unwrap();
    file.write_all_at(&[byte[0] ^ 1], 1000).unwrap();
}

/// The unfinished download of a node.
fn download_of(cluster: &TracedCluster, node: usize) -> Option<PathBuf> {
    let mut downloads = cluster.path(&format!("node-{node}/data/pkgs/.downloads")).read_dir().ok()?;
    Some(downloads.next()?.ok()?.path().join("archive"))
}

fn downloaded_bytes(cluster: &TracedCluster, node: usize) -> Option<u64> {
    Some(download_of(cluster, node)?.metadata().ok()?.len())
}

fn assert_has_data(cluster: &TracedCluster, node: usize, folder: &Path) {
    let fetched = cluster.path(&format!("node-{node}/data/pkgs/{}/data", ident("web", 1)));
    assert!(fs::read(fetched).unwrap() == fs::read(folder.join("data")).unwrap(), "node-{node} has other data");
    assert_eq!(download_of(cluster, node), None);
}

#[test]
fn own_program_is_uploaded_once_rolled_out_downloaded_and_removed() {
    let mut cluster = TracedCluster::secure();
    cluster.group("web", "");
    add_node(&mut cluster, "10MiB/s");
    let (build, copy) = (cluster.path("build"), cluster.path("copy"));
    cluster.build(1, "");
    cluster.init_build("web");
    assert_eq!(cluster.json(&format!("package upload {} --dry-run", build.display()))["created"], true);
    assert!(cluster.items("package list --stored").is_empty());

    let (first, again) = (upload(&cluster, &build), upload(&cluster, &build));
    assert_eq!((&first["created"], &again["created"]), (&true.into(), &false.into()));
    assert_eq!((&again["ident"], &again["digest"]), (&first["ident"], &first["digest"]));
    cluster.build(2, "");
    let second = upload(&cluster, &build);
    let (first, second) = (first["ident"].as_str().unwrap(), second["ident"].as_str().unwrap());
    assert!(second > first, "{second} is not after {first}");

    let listed = cluster.items("package list web.default");
    assert_eq!(listed.iter().map(|it| &it["ident"]).collect::<Vec<_>>(), [second, first]);
    assert_eq!(listed[0]["fetchable_by"][0], "node-1");
    let rollout = cluster.cli(&format!("rollout start web.default --to {}", second.trim_start_matches("acme/web/")));
    cluster.until_status(rollout.trim(), "succeeded");
    assert_eq!(cluster.trace("server"), ["server 2"]);

    cluster.cli(&format!("package download {second} {} --unpack", copy.display()));
    assert_eq!(fs::read(copy.join("server")).unwrap(), fs::read(build.join("server")).unwrap());
    assert_eq!(upload(&cluster, &copy)["created"], false);
    fs::write(copy.join("more"), "").unwrap();
    assert_mentions(&fails(&cluster.run(&["package", "upload", copy.to_str().unwrap()]), 1), &["ident_taken"]);

    assert_mentions(&fails(&cluster.run(&["package", "remove", second]), 1), &["web.default"]);
    cluster.cli(&format!("package remove {first}"));
    assert_eq!(
        cluster.items("package list --stored web.default").iter().map(|it| &it["ident"]).collect::<Vec<_>>(),
        [second]
    );
    let download = cluster.run(&["package", "download", first, cluster.path("gone").to_str().unwrap()]);
    assert_mentions(&fails(&download, 1), &["not_stored"]);

    assert_eq!(cluster.json("package limits --max-release 1kB")["max_release_bytes"], 1000);
    fs::copy("/bin/sh", build.join("large")).unwrap();
    assert_mentions(&fails(&cluster.run(&["package", "upload", build.to_str().unwrap()]), 1), &["--max-release"]);
}

#[test]
fn download_resumes_after_a_crash_and_a_lost_peer_and_is_repeated_if_its_start_is_damaged() {
    let mut cluster = TracedCluster::with_peers(3);
    let (folder, _) = upload_with_data(&mut cluster, 1_500_000);
    add_node(&mut cluster, "500kB/s");
    add_node(&mut cluster, "500kB/s");
    let rollout = cluster.start("web", 1);
    for node in [1, 2] {
        cluster.until("a third has arrived", |cluster| downloaded_bytes(cluster, node) > Some(500_000));
        cluster.agent(node).kill().unwrap();
    }
    flip_a_bit(&download_of(&cluster, 2).unwrap());
    let leader = cluster.peers.await_leader();
    cluster.peers.machines[leader].kill();
    let length = Cell::new(downloaded_bytes(&cluster, 1));
    cluster.agent(1).start().unwrap();
    cluster.agent(2).start().unwrap();
    cluster.until("node-1 has the whole archive", |cluster| {
        let now = downloaded_bytes(cluster, 1);
        assert!(now.is_none() || now >= length.replace(now), "the download began again");
        now.is_none()
    });
    cluster.until_status(&rollout, "succeeded");
    assert_has_data(&cluster, 1, &folder);
    assert_has_data(&cluster, 2, &folder);
}

#[test]
fn flipped_bit_sends_the_agent_to_another_peer() {
    let mut cluster = TracedCluster::with_peers(3);
    let (folder, copies) = upload_with_data(&mut cluster, 300_000);
    // The agent asks the peer of its session first.
    let first = cluster.peers.machines[0].grpc.clone();
    cluster.add_node_with(&["web"], |config| {
        config.service[0].source.clear();
        config.endpoints = vec![first];
    });
    flip_a_bit(&copies[0]);
    cluster.roll("web", 1);
    assert_has_data(&cluster, 1, &folder);
    assert_mentions(&fs::read_to_string(cluster.path("node-1/log")).unwrap(), &["copy of the release is damaged"]);
}

#[test]
fn missing_or_damaged_release_is_named_and_an_upload_repairs_it() {
    let mut cluster = TracedCluster::new();
    let (folder, copies) = upload_with_data(&mut cluster, 300_000);
    add_node(&mut cluster, "10MiB/s");
    let rollout = cluster.start("web", 2);
    cluster.until_explained("web.default", "rollcall package upload");
    cluster.cli(&format!("rollout stop {rollout}"));

    flip_a_bit(&copies[0]);
    let rollout = cluster.start("web", 1);
    cluster.until_explained("web.default", "damaged");
    assert_eq!(cluster.trace(""), [""; 0], "no hook has run");
    upload(&cluster, &folder);
    cluster.until_status(&rollout, "succeeded");
    assert_has_data(&cluster, 1, &folder);
}
