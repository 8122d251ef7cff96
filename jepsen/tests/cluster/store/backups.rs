//! Backups with releases, and the repair of what a restore lacks.

use std::fs;

use serde_json::Value;

use super::{findings, flip_bit};
use crate::support::{Peers, done, fails, stderr};

#[test]
fn restore_takes_the_saved_releases_and_an_upload_repairs_a_missing_one() {
    let mut peers = Peers::of(1);
    let root = peers.path().to_owned();
    let path = |name: &str| root.join(name).display().to_string();
    let [kept, damaged, absent] = ["kept", "damaged", "absent"].map(|name| {
        fs::create_dir(path(name)).unwrap();
        done(&peers.rollcall(&["package", "init", &path(name), "--run", "/bin/sleep 1"]));
        let uploaded = peers.ask(&["package", "upload", &path(name)]);
        (uploaded["ident"].as_str().unwrap().to_owned(), root.join("backup").join(uploaded["digest"].as_str().unwrap()))
    });
    assert!(stderr(&peers.rollcall(&["snapshot", "save", &path("bare.snap")])).contains("--releases DIR"));
    let save =
        |file| peers.rollcall(&["--timeout", "2s", "snapshot", "save", &path(file), "--releases", &path("backup")]);
    assert!(done(&save("first.snap")).contains("3 of 3"));

    // The next backup replaces a damaged file, and names a release that neither it nor the cluster has.
    flip_bit(&kept.1);
    fs::remove_file(&absent.1).unwrap();
    fs::remove_file(peers.machines[0].dir.join("releases").join(absent.1.file_name().unwrap())).unwrap();
    let second = save("second.snap");
    fails(&second, 1);
    let said = String::from_utf8(second.stdout).unwrap();
    assert!(said.contains("2 of 3") && said.contains(&absent.0), "{said}");

    flip_bit(&damaged.1);
    peers.machines[0].kill();
    peers.machines[0].lose_disk();
    let (snapshot, data_dir, address) = (path("second.snap"), path("machine-1/data"), peers.machines[0].grpc.clone());
    let restore = |folder| {
        let place = ["--data-dir", &data_dir, "--advertise", &address];
        peers.rollcall(
            &[&["-o", "json", "snapshot", "restore", &snapshot, "--releases", &path(folder)], &place[..]].concat(),
        )
    };
    assert!(fails(&restore("mistyped"), 1).contains("mistyped"));
    let restored: Value = serde_json::from_str(&done(&restore("backup"))).unwrap();
    let missing: Vec<_> = restored["missing_releases"].as_array().unwrap().iter().map(|it| &it["ident"]).collect();
    assert_eq!(missing, [absent.0.as_str(), damaged.0.as_str()]);

    peers.start(0);
    peers.await_leader();
    assert_eq!(findings(&peers), ["release_missing"; 2]);
    done(&peers.rollcall(&["package", "download", &kept.0, &path("kept.tar.zst")]));
    for (name, (ident, _)) in [("damaged", damaged), ("absent", absent)] {
        assert_eq!(peers.ask(&["package", "upload", &path(name)])["ident"], ident);
    }
    assert_eq!(findings(&peers), [""; 0]);
}
