//! `https://` sources.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use flate2::Compression;
use flate2::write::GzEncoder;
use rollcall_ident::Digest;
use rollcall_node::tools::releases::{Downloader, FetchError, PackageStore};
use rollcall_proto::v1::PrefetchReport;
use rollcall_proto::v1::report::Kind;
use tokio::sync::watch;

use crate::support::web::{CREDENTIALS, WebServer, start_dead_end, start_proxy};
use crate::support::{Agent, Coordinator, Machine, Package, Said, eventually, ident};

/// A machine, and a web server that has version 2.
pub struct Scene {
    pub machine: Machine,
    pub server: WebServer,
    pub source: String,
    pub archive: Vec<u8>,
    pub digest: Digest,
    pub store: PackageStore,
}

pub fn archive_path() -> String {
    format!("/depot/{}.tar.gz", ident(2))
}

impl Scene {
    pub fn new() -> Self {
        Self::with(WebServer::start())
    }

    pub fn with(server: WebServer) -> Self {
        let machine = Machine::with(&[Package::new(2)]);
        let mut tar = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::none()));
        tar.append_dir_all(".", machine.depot().join(ident(2))).unwrap();
        let archive = tar.into_inner().unwrap().finish().unwrap();
        server.site().files.insert(archive_path(), archive.clone());
        // The file is saved as a Windows editor saves it.
        fs::write(machine.path().join("ca.pem"), format!("\u{feff}{}", server.ca_pem.replace('\n', "\r\n"))).unwrap();
        let source = format!("https://{CREDENTIALS}@{}/depot/", server.address);
        let store = PackageStore::open(&machine.data().join("pkgs")).unwrap();
        Self { machine, server, source, digest: Digest(blake3::hash(&archive).into()), archive, store }
    }

    pub fn ca_setting(&self) -> String {
        format!("ca_file = {:?}\n", self.machine.path().join("ca.pem"))
    }

    pub fn downloader(&self, settings: &str) -> Downloader {
        let proxy = if settings.contains("proxy") { "" } else { "proxy = 'none'\n" };
        Downloader::new(toml::from_str(&[&self.ca_setting(), proxy, settings].concat()).unwrap())
    }

    pub async fn fetch(&self, downloader: &Downloader, digest: Option<Digest>) -> Result<Digest, FetchError> {
        let (source, ident) = (self.source.parse().unwrap(), ident(2).parse().unwrap());
        let staged = downloader.stage(&self.store, &source, &ident, digest, &watch::Sender::default()).await?;
        self.store.fetch(&staged.source, &ident, digest, false).inspect(|_| staged.discard())
    }

    pub async fn succeeds(&self, downloader: &Downloader) {
        assert_eq!(self.fetch(downloader, Some(self.digest)).await.unwrap(), self.digest);
    }

    pub async fn fails(&self, downloader: &Downloader, name: &str, text: &str) {
        let error = self.fetch(downloader, Some(self.digest)).await.unwrap_err();
        assert!(error.name() == name && error.to_string().contains(text), "{}: {error}", error.name());
        assert!(!format!("{error} {error:?} {downloader:?}").contains("sesame"), "{error:?}");
    }

    pub fn partial(&self) -> PathBuf {
        self.machine.data().join(format!("pkgs/.downloads/{}/partial.tar.gz", self.digest))
    }

    /// The command of an agent that inherits no proxy.
    pub fn agent(&self, coordinator: &Coordinator) -> Command {
        let mut command = self.machine.command(&[coordinator.address()]);
        let (config, folder) = (self.machine.path().join("node.toml"), self.machine.depot());
        let text = fs::read_to_string(&config).unwrap().replace(&format!("dir:{}", folder.display()), &self.source);
        fs::write(config, format!("{text}[download]\n{}", self.ca_setting())).unwrap();
        for name in ["all_proxy", "https_proxy", "http_proxy", "no_proxy"] {
            command.env_remove(name).env_remove(name.to_uppercase());
        }
        command
    }

    pub fn order_fetch(&self, coordinator: &Coordinator, version: u32) {
        coordinator
            .order(|orders| (orders.prefetch, orders.prefetch_digest) = (ident(version), self.digest.to_string()));
    }
}

pub async fn fetch_report(coordinator: &Coordinator, version: u32) -> PrefetchReport {
    let find = |said: &Said| {
        said.reports.iter().find_map(|report| match &report.kind {
            Some(Kind::Prefetch(report)) if report.release == ident(version) => Some(report.clone()),
            _ => None,
        })
    };
    find(&coordinator.until("the report of the fetch", |said| find(said).is_some()).await).unwrap()
}

#[tokio::test]
async fn download_resumes_after_the_agent_is_killed() {
    let (scene, coordinator) = (Scene::new(), Coordinator::start().await);
    scene.server.site().stalls_at = Some(5000);
    let agent = Agent::spawn(&mut scene.agent(&coordinator));
    scene.order_fetch(&coordinator, 2);
    eventually("the first part", || fs::metadata(scene.partial()).ok().filter(|file| file.len() == 5000)).await;
    agent.kill();
    scene.server.site().stalls_at = None;
    let _agent = Agent::spawn(&mut scene.agent(&coordinator));
    assert_eq!(fetch_report(&coordinator, 2).await.digest, scene.digest.to_string());
    coordinator.run_step(2, None, 10).await;
    assert_eq!(scene.server.site().sent, [5000, scene.archive.len() - 5000]);
    assert!(!scene.partial().parent().unwrap().exists());
}

#[tokio::test]
async fn service_is_untouched_when_the_depot_becomes_unreachable() {
    let (mut scene, coordinator) = (Scene::new(), Coordinator::start().await);
    // Only the proxy reaches the depot, and only the first agent has it.
    scene.source = format!("https://{CREDENTIALS}@{}/depot", start_dead_end());
    let proxy = format!("http://{CREDENTIALS}@{}", start_proxy(scene.server.address));
    let agent = Agent::spawn(scene.agent(&coordinator).env("https_proxy", proxy));
    scene.order_fetch(&coordinator, 2);
    assert_eq!(fetch_report(&coordinator, 2).await.detail, "");
    coordinator.run_step(2, None, 10).await;
    let pid = scene.machine.recorded_pid().unwrap();
    agent.kill();

    let _agent = Agent::spawn(&mut scene.agent(&coordinator));
    scene.order_fetch(&coordinator, 3);
    assert_eq!(fetch_report(&coordinator, 3).await.failure, "depot_unavailable");
    assert_eq!((scene.machine.recorded_pid(), scene.machine.starts("drain", 2)), (Some(pid), 0));
    // A step to a stored release needs no depot.
    coordinator.run_step(2, Some(2), 20).await;
    assert!(!scene.machine.log().contains("sesame"));
}

#[tokio::test]
async fn two_services_share_one_download_within_the_rate() {
    let scene = Scene::new();
    let downloader = scene.downloader(&format!("max_rate = '{}B/s'", scene.archive.len()));
    let begun = Instant::now();
    tokio::join!(scene.succeeds(&downloader), scene.succeeds(&downloader));
    assert!(begun.elapsed() >= Duration::from_millis(990), "{:?}", begun.elapsed());
    assert_eq!(scene.server.site().sent, [scene.archive.len()]);
}

#[tokio::test]
async fn changed_archive_is_refused_and_not_downloaded_again_until_it_is_replaced() {
    let scene = Scene::new();
    let downloader = scene.downloader("");
    scene.server.site().files.get_mut(&archive_path()).unwrap()[100] ^= 1;
    for _ in 0..2 {
        scene.fails(&downloader, "digest_differs", &scene.digest.to_string()).await;
    }
    // The second transfer shows that the first was not damaged.
    assert_eq!(scene.server.site().sent, [scene.archive.len(), scene.archive.len(), 1]);
    scene.server.site().files.insert(archive_path(), scene.archive.clone());
    scene.succeeds(&downloader).await;
}

#[tokio::test]
async fn damaged_partial_file_is_replaced() {
    for (length, ignores_ranges) in [(100, false), (100, true), (100_000, false)] {
        let scene = Scene::new();
        scene.server.site().ignores_ranges = ignores_ranges;
        fs::create_dir_all(scene.partial().parent().unwrap()).unwrap();
        fs::write(scene.partial(), vec![0; length]).unwrap();
        scene.succeeds(&scene.downloader("")).await;
    }
}

#[tokio::test]
async fn each_failure_names_its_cause_without_the_password() {
    let mut scene = Scene::new();
    let (address, usual) = (scene.server.address, scene.downloader(""));
    scene.fails(&Downloader::new(toml::from_str("proxy = 'none'").unwrap()), "untrusted", "ca_file").await;
    let proxy = format!("proxy = 'http://other:sesame@{}'", start_proxy(address));
    scene.fails(&scene.downloader(&proxy), "depot_unavailable", "407").await;
    for omits_length in [true, false] {
        scene.server.site().omits_length = omits_length;
        scene.fails(&scene.downloader("max_size = '2KiB'"), "too_large", "2.0 KiB").await;
        assert!(!scene.partial().exists());
    }
    scene.server.site().stalls_at = Some(100);
    scene.fails(&scene.downloader("stall_timeout = '300ms'"), "depot_unavailable", "stall_timeout").await;
    scene.server.site().files.clear();
    scene.fails(&usual, "not_found", &format!("https://{address}/depot/{}: the server answers 404", ident(2))).await;
    scene.source = scene.source.replace("ci:", "other:");
    scene.fails(&usual, "denied", "401").await;
}

#[tokio::test]
async fn redirect_is_followed_only_to_https() {
    let scene = Scene::new();
    let (address, downloader) = (scene.server.address, scene.downloader(""));
    scene.server.site().files.insert("/moved?sesame".to_owned(), scene.archive.clone());
    scene.server.site().redirects.insert(archive_path(), format!("http://{address}/moved?sesame"));
    scene.fails(&downloader, "insecure_redirect", "https://").await;
    scene.server.site().redirects.insert(archive_path(), format!("https://{address}/moved?sesame"));
    scene.succeeds(&downloader).await;
}

#[tokio::test]
async fn download_needs_the_digest_that_check_prints() {
    let scene = Scene::new();
    assert_eq!(scene.fetch(&scene.downloader(""), None).await.unwrap_err().name(), "no_digest");
    assert!(scene.server.site().sent.is_empty());
    let file = scene.machine.path().join("app.tar.gz");
    fs::write(&file, &scene.archive).unwrap();
    let checked = Command::new(env!("CARGO_BIN_EXE_rollcall-node")).arg("check").arg(file).output().unwrap();
    scene.server.site().files.insert(format!("/depot/{}.digest", ident(2)), checked.stdout);
    assert_eq!(scene.fetch(&scene.downloader(""), None).await.unwrap(), scene.digest);
}
