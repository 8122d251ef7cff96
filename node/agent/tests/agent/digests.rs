//! SHA-256 digests of archives, and the digest of a release's contents.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rollcall_ident::Digest;
use rollcall_node::tools::releases::{FetchError, PackageStore, Source};

use crate::downloads::{Scene, fetch_report};
use crate::like_curl::agent_fetches;
use crate::support::{Coordinator, Machine, Package, eventually, ident};

fn shell(folder: &Path, script: &str) -> String {
    let output = Command::new("sh").args(["-ec", script]).current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn sha256sum(scene: &Scene) -> String {
    fs::write(scene.machine.path().join("app.tar.gz"), &scene.archive).unwrap();
    shell(scene.machine.path(), "sha256sum app.tar.gz")
}

/// Removes what an agent of version 0.2 does not record.
fn make_old(stored: &Path) {
    shell(stored, "rm -f .rollcall-sha256 && rm .rollcall-contents");
}

#[tokio::test]
async fn download_is_verified_by_its_sha256_digest() {
    let mut scene = Scene::new();
    let blake3 = scene.digest;
    scene.digest = sha256sum(&scene)[..64].parse().unwrap();
    let report = agent_fetches(&scene, &[]).await;
    assert_eq!((report.detail, report.digest), (String::new(), scene.digest.to_string()));

    // Either digest names the stored release.
    let downloader = scene.downloader("");
    for digest in [blake3, scene.digest] {
        assert_eq!(scene.fetch(&downloader, Some(digest)).await.unwrap(), digest);
    }
    assert_eq!(scene.server.site().sent.len(), 1);
}

#[tokio::test]
async fn digest_file_may_hold_a_sha256_digest() {
    for form in [str::to_owned, |line: &str| format!("sha256:{}", line[..64].to_uppercase())] {
        let scene = Scene::new();
        let line = sha256sum(&scene);
        let (file, downloader) = (format!("/depot/{}.digest", ident(2)), scene.downloader(""));
        scene.server.site().files.insert(file.clone(), form(&"ab".repeat(32)).into_bytes());
        let error = scene.fetch(&downloader, None).await.unwrap_err().to_string();
        assert!(error.ends_with(&format!("its SHA-256 digest is {}", &line[..64])), "{error}");
        scene.server.site().files.insert(file, form(&line).into_bytes());
        assert_eq!(scene.fetch(&downloader, None).await.unwrap(), scene.digest);
    }
}

#[tokio::test]
async fn sha256_digest_leaves_the_files_that_an_older_agent_stored() {
    let scene = Scene::new();
    let (downloader, stored) = (scene.downloader(""), scene.machine.data().join("pkgs").join(ident(2)));
    scene.succeeds(&downloader).await;
    make_old(&stored);
    let (inode, sha256) = (stored.metadata().unwrap().ino(), sha256sum(&scene).parse().unwrap());
    for _ in 0..2 {
        assert_eq!(scene.fetch(&downloader, Some(sha256)).await.unwrap(), sha256);
    }
    assert_eq!((stored.metadata().unwrap().ino(), scene.server.site().sent.len()), (inode, 2));
}

#[tokio::test]
async fn sha256_digest_fits_an_archive_in_a_depot_folder_but_no_folder() {
    let (mut scene, coordinator) = (Scene::new(), Coordinator::start().await);
    scene.digest = sha256sum(&scene)[..64].parse().unwrap();
    let _agent = scene.machine.start(&coordinator);
    scene.order_fetch(&coordinator, 2);
    let report = fetch_report(&coordinator, 2).await;
    assert_eq!(report.failure, "digest_differs");
    assert!(report.detail.contains("it is a folder, and a SHA-256 digest fits only an archive"), "{}", report.detail);
    let archive = scene.machine.depot().join(format!("{}.tar.gz", ident(2)));
    fs::rename(scene.machine.path().join("app.tar.gz"), archive).unwrap();
    let fetched = format!("digest: \"{}\"", scene.digest);
    coordinator.until("the fetch of the archive", |said| format!("{:?}", said.reports).contains(&fetched)).await;
}

/// A stored release whose source a script has prepared in the depot.
struct Stored {
    machine: Machine,
    store: PackageStore,
}

const ARCHIVE: &str = "tar -czf $NAME.tar.gz -C $NAME . && rm -r $NAME";

impl Stored {
    fn after(script: &str) -> Self {
        let machine = Machine::with(&[Package::new(2)]);
        let release = machine.depot().join(ident(2));
        shell(&release, "echo one > a && cp a b && ln -s a link");
        let name = release.file_name().unwrap().display();
        shell(release.parent().unwrap(), &format!("NAME={name}; {script}"));
        let store = PackageStore::open(&machine.data().join("pkgs")).unwrap();
        store.fetch(&Source::Dir(machine.depot()), &ident(2).parse().unwrap(), None, false).unwrap();
        Self { machine, store }
    }

    fn folder(&self) -> PathBuf {
        self.machine.data().join("pkgs").join(ident(2))
    }

    fn contents(&self) -> Result<Digest, FetchError> {
        self.store.contents_digest(&ident(2).parse().unwrap())
    }

    /// Waits until the file system's coarse clock has passed the time of the fetch.
    async fn age(&self) {
        let (probe, time) =
            (self.machine.path().join("probe"), |path: &Path| path.metadata().unwrap().modified().unwrap());
        let fetched_at = time(&self.folder().join(".rollcall-digest"));
        eventually("a later time", || fs::write(&probe, "x").ok().filter(|()| time(&probe) > fetched_at)).await;
    }
}

#[test]
fn contents_digest_is_equal_for_a_folder_and_its_archives() {
    let of_folder = Stored::after("true").contents().unwrap();
    for script in [
        ARCHIVE,
        "chmod -R go= $NAME && ln -f $NAME/a $NAME/b && mkdir $NAME/empty && touch $NAME/._a && \
         find $NAME | sort -r | tar -czf $NAME.tar.gz --no-recursion --owner 7 --mtime @0 -T - && rm -r $NAME",
    ] {
        assert_eq!(Stored::after(script).contents().unwrap(), of_folder, "{script}");
    }
    for change in ["echo two > $NAME/a", "mv $NAME/b $NAME/c", "ln -sf b $NAME/link", "chmod u+x $NAME/a"] {
        assert_ne!(Stored::after(&format!("{change} && {ARCHIVE}")).contents().unwrap(), of_folder, "{change}");
    }
}

#[test]
fn contents_digest_ignores_what_hooks_write() {
    let stored = Stored::after(ARCHIVE);
    shell(&stored.folder(), "echo two > a && rm b && mkfifo pipe");
    assert_eq!(stored.contents().unwrap(), Stored::after("true").contents().unwrap());
    assert_eq!(stored.store.contents_digest(&ident(3).parse().unwrap()).unwrap_err().name(), "not_found");
}

#[tokio::test]
async fn contents_digest_is_found_for_a_release_of_an_older_agent() {
    for script in ["true", ARCHIVE] {
        let stored = Stored::after(script);
        let original = stored.contents().unwrap();
        make_old(&stored.folder());
        stored.age().await;
        shell(&stored.folder(), "mkdir cache && echo built > cache/a");
        assert_eq!(stored.contents().unwrap(), original);
        shell(&stored.folder(), "rm b");
        assert_eq!(stored.contents().unwrap(), original, "the first call has recorded it");
    }
}

#[test]
fn contents_digest_is_not_guessed_for_a_changed_release_of_an_older_agent() {
    let stored = Stored::after(ARCHIVE);
    make_old(&stored.folder());
    let manifest = File::options().write(true).open(stored.folder().join("rollcall.toml")).unwrap();
    manifest.set_len(0).unwrap();
    manifest.set_modified(manifest.metadata().unwrap().modified().unwrap() + Duration::from_secs(1)).unwrap();
    assert!(stored.contents().unwrap_err().to_string().contains("rollcall.toml: it was changed"));
}
