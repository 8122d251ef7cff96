//! Prints the addresses and example commands once `dev` is ready.

use std::path::PathBuf;

use serde::Serialize;

use super::children::shell_word;
use super::folder::Folder;
use super::sample::{BROKEN, CHANNEL, GROUP, SECOND};
use crate::display::output::{Page, Tone, View, key_values};
use crate::input::args::Format;
use crate::input::failure::Failure;
use crate::remote::app::App;

/// The addresses and names of the running cluster.
#[derive(Debug, Serialize)]
struct DevView {
    endpoints: Vec<String>,
    /// The files of the admin's key and certificate. An open cluster has none.
    key: Option<PathBuf>,
    cert: Option<PathBuf>,
    /// The peers' HTTP ports: probes and metrics, and in an open cluster the read-only page.
    http: Vec<String>,
    /// The link to the page with actions. It is a secret, so JSON lacks it.
    #[serde(skip)]
    link: String,
    data_dir: String,
    group: String,
    channel: String,
    pid: u32,
}

impl View for DevView {
    fn to_table(&self, page: &Page) -> String {
        let head = key_values(
            page,
            [
                ("endpoints", self.endpoints.join("\n")),
                ("http", self.http.join("\n")),
                ("folder", self.data_dir.clone()),
                ("group", self.group.clone()),
            ],
        );
        let credentials = self.key.as_deref().zip(self.cert.as_deref()).map_or_else(String::new, |(key, cert)| {
            format!(" ROLLCALL_KEY={} ROLLCALL_CERT={}", shell_word(key), shell_word(cert))
        });
        let hint = |text: &str| Tone::Dim.paint(&format!("# {text}"));
        format!(
            "\n{head}\n\nIn a browser (the link works once):\n\n  {}\n\nIn another shell:\n\
             \n  export ROLLCALL_ENDPOINTS={}{credentials}\n\
             \n  {}\n  rollcall cluster status\n  rollcall group get {GROUP}\n\
             \n  {}\n  rollcall package promote {SECOND} {CHANNEL}\n  rollcall rollout status {GROUP} --watch\n\
             \n  {}\n  rollcall rollout start {GROUP} --to {BROKEN}\n  rollcall explain {GROUP}\n\
             \nCtrl-C stops everything. New events:\n",
            self.link,
            self.endpoints.join(","),
            hint("show the cluster and the group"),
            hint("roll release 1.1.0 out"),
            hint("a release that never becomes healthy: the rollout halts at its first node"),
        )
    }
}

/// Prints it.
pub fn show(folder: &Folder, link: String, dev: &App) -> Result<(), Failure> {
    let admin_file = |name| folder.is_secure.then(|| folder.admin_folder().join(name));
    let view = DevView {
        endpoints: folder.endpoints().iter().map(ToString::to_string).collect(),
        key: admin_file("key.pem"),
        cert: admin_file("cert.pem"),
        http: folder.peers.iter().map(|peer| format!("http://{}", peer.ports.http)).collect(),
        link,
        data_dir: folder.path().display().to_string(),
        group: GROUP.to_owned(),
        channel: CHANNEL.to_owned(),
        pid: std::process::id(),
    };
    match dev.output.format() {
        Format::Table => dev.output.show(&view),
        Format::Json | Format::Yaml => dev.output.show_next(&view),
    }
}
