//! Debian's Alertmanager on loopback. curl calls its API as Prometheus or a person would.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rollcall_jepsen::ports::free_port;
use rollcall_jepsen::process::Process;
use rollcall_tls::files::write_private;
use serde_json::{Value, json};

use crate::support::{done, eventually};

const CREDENTIALS: &str = "ann:secret";

/// The bcrypt hash of the password.
const PASSWORD_HASH: &str = "$2b$04$rollcallrollcallrollcu4xEdZ0EWtM5pNBb6POt8KcE8pUlsUku";

const MAKE_CERTIFICATES: &str = "
    key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1'
    signed='-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:false'
    openssl req -x509 $key -subj /CN=ca -keyout ca.key -out ca.pem
    openssl req -x509 $key $signed -subj /CN=am -keyout am.key -out am.pem -addext subjectAltName=IP:127.0.0.1
    openssl req -x509 $key $signed -subj /CN=client -keyout client.key -out client.pem";

/// An alert without an end outlasts every test. `Inhibitor` inhibits all other alerts.
const CONFIG: &str = "
global: {resolve_timeout: 1h}
route: {receiver: nobody}
receivers: [{name: nobody}]
inhibit_rules: [{source_matchers: [alertname=Inhibitor], target_matchers: [alertname!=Inhibitor]}]";

/// What a client needs. The files are in the Alertmanager's folder.
#[derive(Clone, Copy, PartialEq)]
pub enum Access {
    Plain,
    /// `ca.pem` and `credentials`.
    Password,
    /// `ca.pem`, `client.pem` and `client.key`.
    ClientCertificate,
}

pub struct Alertmanager {
    pub url: String,
    pub folder: PathBuf,
    access: Access,
    process: Process,
}

impl Alertmanager {
    /// Starts one that shares its silences with no other.
    pub fn start(folder: PathBuf, access: Access) -> Self {
        Self::start_with(folder, access, "--cluster.listen-address=")
    }

    /// Starts two that share their silences.
    pub fn start_cluster(folders: [PathBuf; 2]) -> [Self; 2] {
        let mut peers = String::new();
        let pair = folders.map(|folder| {
            let address = free_address();
            let started =
                Self::start_with(folder, Access::Plain, &format!("--cluster.listen-address={address} {peers}"));
            peers = format!("--cluster.peer={address}");
            started
        });
        for member in &pair {
            eventually("the Alertmanagers have met", || {
                let cluster = &member.get("status")["cluster"];
                (cluster["status"] == "ready" && cluster["peers"].as_array()?.len() == 2).then_some(())
            });
        }
        pair
    }

    fn start_with(folder: PathBuf, access: Access, cluster_options: &str) -> Self {
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join("am.yml"), CONFIG).unwrap();
        write_web_config(&folder, access);
        let address = free_address();
        let at = folder.display();
        let line = format!(
            "--config.file={at}/am.yml --web.config.file={at}/web.yml --storage.path={at}/data \
             --web.listen-address={address} {cluster_options}"
        );
        let arguments: Vec<&str> = line.split_whitespace().collect();
        let process = Process::start(Path::new("prometheus-alertmanager"), &arguments, &folder.join("log")).unwrap();
        eventually("Alertmanager listens", || std::net::TcpStream::connect(&address).ok());
        let scheme = if access == Access::Plain { "http" } else { "https" };
        Self { url: format!("{scheme}://{address}"), folder, access, process }
    }

    /// It still accepts connections, and answers none until [`Self::resume`].
    pub fn hang(&self) {
        self.signal(Signal::SIGSTOP);
    }

    pub fn resume(&self) {
        self.signal(Signal::SIGCONT);
    }

    fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.process.id().try_into().unwrap()), signal).unwrap();
    }

    /// The start of a command line that calls the API.
    pub fn curl(&self) -> String {
        let at = self.folder.display();
        let options = match self.access {
            Access::Plain => String::new(),
            Access::Password => format!("--cacert {at}/ca.pem -u {CREDENTIALS}"),
            Access::ClientCertificate => format!("--cacert {at}/ca.pem --cert {at}/client.pem --key {at}/client.key"),
        };
        format!("curl -fsS --noproxy '*' {options} {}/api/v2", self.url)
    }

    fn call(&self, path: &str, options: &str) -> String {
        done(&Command::new("sh").args(["-c", &format!("{}/{path} {options}", self.curl())]).output().unwrap())
    }

    pub fn get(&self, path: &str) -> Value {
        serde_json::from_str(&self.call(path, "")).unwrap()
    }

    fn post(&self, path: &str, body: &Value) {
        self.call(path, &format!("-H content-type:application/json -d '{body}'"));
    }

    /// Fires or repeats these alerts.
    pub fn send(&self, alerts: impl IntoIterator<Item = Value>) {
        self.post("alerts", &Value::from_iter(alerts));
    }

    pub fn fire(&self, name: &str, node: &str) {
        self.send([alert(name, node)]);
    }

    pub fn resolve(&self, name: &str, node: &str) {
        self.resolve_all([alert(name, node)]);
    }

    pub fn resolve_all(&self, alerts: impl IntoIterator<Item = Value>) {
        self.send_with_times(alerts, -1, -1);
    }

    /// Sends alerts whose `startsAt` and `endsAt` are so many seconds from now.
    pub fn send_with_times(&self, alerts: impl IntoIterator<Item = Value>, starts_in_s: i64, ends_in_s: i64) {
        let starts_at = time_in(starts_in_s);
        let ends_at = time_in(ends_in_s);
        self.send(alerts.into_iter().map(|mut alert| {
            alert["startsAt"] = json!(starts_at);
            alert["endsAt"] = json!(ends_at);
            alert
        }));
    }

    /// An alert of this name that fires, as the API lists it.
    pub fn find_alert(&self, name: &str) -> Option<Value> {
        self.get(&format!("alerts?filter=alertname%3D{name}")).get(0).cloned()
    }

    /// Makes a person's silence, with the comment "known".
    pub fn silence(&self, name: &str, node: &str) {
        let matchers = [("alertname", name), ("node", node)]
            .map(|(label, value)| json!({ "name": label, "value": value, "isRegex": false }));
        let silence = json!({
            "matchers": matchers, "createdBy": "ann", "comment": "known", "startsAt": time_in(0), "endsAt": time_in(3600),
        });
        self.post("silences", &silence);
    }

    pub fn expire(&self, silence: &Value) {
        self.call(&format!("silence/{}", silence["id"].as_str().unwrap()), "-X DELETE");
    }

    /// The silences that have not expired.
    pub fn silences(&self) -> Vec<Value> {
        let all = self.get("silences");
        all.as_array().unwrap().iter().filter(|silence| silence["status"]["state"] != "expired").cloned().collect()
    }

    /// Their comments, in order.
    pub fn silence_comments(&self) -> Vec<String> {
        let mut comments: Vec<_> =
            self.silences().iter().map(|silence| silence["comment"].as_str().unwrap().to_owned()).collect();
        comments.sort();
        comments
    }

    /// One of them whose comment names the node.
    pub fn silence_of(&self, node: &str) -> Option<Value> {
        self.silences().into_iter().find(|silence| silence["comment"].as_str().unwrap().contains(node))
    }
}

/// An alert without times. It starts when Alertmanager gets it.
pub fn alert(name: &str, node: &str) -> Value {
    let labels = json!({ "alertname": name, "node": node, "instance": format!("{node}:9121") });
    json!({ "labels": labels, "generatorURL": "http://prometheus.test/graph" })
}

/// The time so many seconds from now, as Alertmanager writes it. These texts sort by time.
pub fn time_in(seconds: i64) -> String {
    let output = Command::new("date").args(["-u", &format!("--date={seconds} seconds"), "+%FT%T.%3NZ"]).output();
    done(&output.unwrap()).trim().to_owned()
}

pub fn free_address() -> String {
    format!("127.0.0.1:{}", free_port().unwrap())
}

fn write_web_config(folder: &Path, access: Access) {
    if access != Access::Plain {
        done(&Command::new("sh").args(["-ec", MAKE_CERTIFICATES]).current_dir(folder).output().unwrap());
        write_private(&folder.join("credentials"), CREDENTIALS).unwrap();
    }
    let tls = "tls_server_config:\n  cert_file: am.pem\n  key_file: am.key";
    let config = match access {
        Access::Plain => String::new(),
        Access::Password => format!("{tls}\nbasic_auth_users: {{ann: '{PASSWORD_HASH}'}}"),
        Access::ClientCertificate => {
            format!("{tls}\n  client_auth_type: RequireAndVerifyClientCert\n  client_ca_file: ca.pem")
        }
    };
    fs::write(folder.join("web.yml"), config).unwrap();
}
