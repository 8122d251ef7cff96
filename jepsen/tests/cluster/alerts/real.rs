//! Debian's Alertmanager behind a private CA and a password. curl plays Prometheus, and reads the silences.

use std::path::{Path, PathBuf};
use std::process::Command;

use rollcall_jepsen::ports::free_port;
use rollcall_jepsen::process::Process;
use rollcall_tls::files::write_private;
use serde_json::{Value, json};

use crate::notifications::open_cluster;
use crate::support::{done, eventually};
use crate::traced_cluster::{TracedCluster, assert_mentions};

const CREDENTIALS: &str = "ann:secret";

/// The bcrypt hash of the password.
const PASSWORD_HASH: &str = "$2b$04$rollcallrollcallrollcu4xEdZ0EWtM5pNBb6POt8KcE8pUlsUku";

const MAKE_CERTIFICATES: &str = "
    key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1'
    openssl req -x509 $key -subj /CN=ca -keyout ca.key -out ca.pem
    openssl req -x509 $key -subj /CN=am -keyout am.key -out am.pem -CA ca.pem -CAkey ca.key \
        -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:false";

struct Alertmanager {
    url: String,
    folder: PathBuf,
    _process: Process,
}

impl Alertmanager {
    fn start(folder: PathBuf) -> Self {
        std::fs::create_dir(&folder).unwrap();
        done(&Command::new("sh").args(["-ec", MAKE_CERTIFICATES]).current_dir(&folder).output().unwrap());
        let web = format!(
            "tls_server_config: {{cert_file: am.pem, key_file: am.key}}\nbasic_auth_users: {{ann: '{PASSWORD_HASH}'}}"
        );
        std::fs::write(folder.join("web.yml"), web).unwrap();
        std::fs::write(folder.join("am.yml"), "route: {receiver: nobody}\nreceivers: [{name: nobody}]").unwrap();
        write_private(&folder.join("credentials"), CREDENTIALS).unwrap();
        let (address, at) = (format!("127.0.0.1:{}", free_port().unwrap()), folder.display());
        let line = format!(
            "--config.file={at}/am.yml --web.config.file={at}/web.yml --storage.path={at}/data \
             --web.listen-address={address} --cluster.listen-address="
        );
        let arguments: Vec<&str> = line.split_whitespace().collect();
        let process = Process::start(Path::new("prometheus-alertmanager"), &arguments, &folder.join("log")).unwrap();
        eventually("Alertmanager listens", || std::net::TcpStream::connect(&address).ok());
        Self { url: format!("https://{address}"), folder, _process: process }
    }

    /// The start of a command line that calls the API.
    fn curl(&self) -> String {
        format!(
            "curl -fsS --noproxy '*' --cacert {}/ca.pem -u {CREDENTIALS} {}/api/v2",
            self.folder.display(),
            self.url
        )
    }

    fn call(&self, path: &str, body: Option<Value>) -> Value {
        let data = body.map(|body| format!("-H content-type:application/json -d '{body}'")).unwrap_or_default();
        let output = Command::new("sh").args(["-c", &format!("{}/{path} {data}", self.curl())]).output().unwrap();
        serde_json::from_str(&done(&output)).unwrap_or_default()
    }

    fn fire(&self, name: &str, node: &str) {
        let labels = json!({ "alertname": name, "instance": format!("{node}:9121") });
        self.call("alerts", Some(json!([{ "labels": labels, "generatorURL": "http://prometheus.test/graph" }])));
    }

    /// The comments of the silences that last, in order.
    fn silences(&self) -> Vec<String> {
        let all = self.call("silences", None);
        let active = all.as_array().unwrap().iter().filter(|silence| silence["status"]["state"] != "expired");
        let mut comments: Vec<_> = active.map(|silence| silence["comment"].as_str().unwrap().to_owned()).collect();
        comments.sort();
        comments
    }
}

/// A cluster with two nodes on release 1 of `db`. Its `drain` saves the silences of that moment.
fn connected_cluster(peer_count: usize, policy: &str) -> (TracedCluster, Alertmanager) {
    let mut cluster = open_cluster(peer_count, &[]);
    let alertmanager = Alertmanager::start(cluster.path("alertmanager"));
    let drain = format!("{}/silences >$SHARED/seen-by-$ROLLCALL_NODE", alertmanager.curl());
    cluster.group("db", "");
    cluster.release("db", 1, "", &[("drain", &drain)]);
    (0..2).for_each(|_| cluster.add_node(&["db"]));
    cluster.roll("db", 1);

    let (url, at) = (&alertmanager.url, alertmanager.folder.display());
    for (options, result) in [
        (String::new(), "certificate"),
        (format!(" --ca-file {at}/ca.pem"), "401"),
        (
            format!(" --ca-file {at}/ca.pem --basic-auth-file {at}/credentials"),
            "its alerts count once it has run for 3m",
        ),
    ] {
        cluster.cli(&format!("alertmanager connect {url}{options}"));
        assert_mentions(
            &String::from_utf8(cluster.run(&["-o", "json", "alertmanager", "test"]).stdout).unwrap(),
            &[result],
        );
    }
    cluster.group("db", &format!("silence_alerts = ['instance=~\"{{{{node}}}}:.*\"']\n{policy}"));
    (cluster, alertmanager)
}

#[test]
#[ignore = "needs Alertmanager"]
fn silence_precedes_the_drain_survives_the_leader_and_ends_when_the_step_fails() {
    let (mut cluster, alertmanager) = connected_cluster(3, "");
    let init = "until [ -e $SHARED/fail ]; do sleep 0.1; done; exit 1";
    cluster.release("db", 2, "", &[("init", init)]);
    let id = cluster.cli(&format!("rollout start db --to {} --reason CVE", crate::traced_cluster::ident("db", 2)));
    cluster.until_traced("node-1 db init 2");
    let comment = format!("Rollcall: update {} of db.default on node-1: CVE", id.trim());
    assert_mentions(&std::fs::read_to_string(cluster.path("seen-by-node-1")).unwrap(), &[&comment]);
    for (node, is_silenced) in [("node-1", true), ("node-2", false)] {
        alertmanager.fire("Down", node);
        let alerts = alertmanager.call(&format!("alerts?filter=instance%3D{node}:9121"), None);
        assert_eq!(alerts[0]["status"]["state"] == "suppressed", is_silenced, "{alerts}");
    }

    let ids = || {
        let all = alertmanager.call("silences", None);
        let active = all.as_array().unwrap().iter().filter(|silence| silence["status"]["state"] == "active");
        active.map(|silence| silence["id"].clone()).collect::<Vec<_>>()
    };
    let (before, leader) = (ids(), cluster.leader());
    cluster.peers.machines[leader].kill();
    eventually("the new leader replaces the silence", || Some(ids()).filter(|now| now.len() == 1 && *now != before));
    assert_eq!(alertmanager.silences(), [comment]);

    cluster.touch("fail");
    cluster.until_status(id.trim(), "paused");
    eventually("the broken member pages", || alertmanager.silences().is_empty().then_some(()));
}

#[test]
#[ignore = "needs Alertmanager"]
fn young_alertmanager_and_an_incident_hold_and_an_alert_after_the_grace_rolls_back() {
    let policy = "hold_on_alerts = ['alertname=Incident']\nalert_watch_time = '1h'\nfailure_action = 'rollback'\n\
                  fail_on_alerts = ['alertname=\"Errors\", instance=~\"{{node}}:.*\"']";
    let (mut cluster, alertmanager) = connected_cluster(1, policy);
    cluster.cli("alertmanager set --min-uptime 1h --grace 2s");
    cluster.release("db", 2, "", &[("init", "until [ -e $SHARED/go ]; do sleep 0.1; done")]);
    let id = cluster.start("db", 2);
    cluster.until_explained("db", "it has run for less than 1h");

    alertmanager.fire("Incident", "elsewhere");
    alertmanager.fire("Errors", "elsewhere");
    cluster.cli("alertmanager set --min-uptime 0s");
    cluster.until_explained("db", "http://prometheus.test/graph");
    assert_eq!(cluster.trace(" drain 1"), [""; 0]);
    let matchers = json!([{ "name": "alertname", "value": "Incident", "isRegex": false }]);
    let (starts, ends) = ("2020-01-01T00:00:00Z", "2100-01-01T00:00:00Z");
    let by_hand =
        json!({ "matchers": matchers, "createdBy": "ann", "comment": "known", "startsAt": starts, "endsAt": ends });
    alertmanager.call("silences", Some(by_hand));

    cluster.until_traced("node-1 db init 2");
    alertmanager.fire("Errors", "node-1");
    cluster.touch("go");
    cluster.until_status(&id, "rolled_back");
    assert_eq!(cluster.trace("db undrain 2").len(), 1, "the silence hides the alert until the step has succeeded");
    assert_eq!(cluster.trace("node-2 db drain"), [""; 0]);
    eventually("only the person's silence is left", || (alertmanager.silences() == ["known"]).then_some(()));
}
