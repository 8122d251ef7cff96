//! A rollout of `web` that alerts can hold or fail, and the waits for its verdict.

use std::time::{Duration, Instant};

use super::servers::{Access, Alertmanager};
use crate::support::eventually;
use crate::traced_cluster::{TracedCluster, assert_mentions, ident};

/// Each alert of a member rolls the release back. `Marker` is for [`GatedRollout::await_poll`].
pub const POLICY: &str = r#"
hold_on_alerts = ['alertname="Marker"']
fail_on_alerts = ['node="{{node}}"']
failure_action = "rollback"
"#;

pub const SILENCE_NODE: &str = r#"silence_alerts = ['node="{{node}}"']"#;

/// The files `hold-drain` and `hold-init` keep a step before and after its stop. `broken-NODE` makes a member critical.
const HOOKS: [(&str, &str); 3] = [
    ("drain", "while [ -e $SHARED/hold-drain ]; do sleep 0.2; done"),
    ("init", "while [ -e $SHARED/hold-init ]; do sleep 0.2; done"),
    ("health-check", "[ ! -e $SHARED/broken-$ROLLCALL_NODE ] || exit 2"),
];

const MANIFEST: &str = "[hooks.drain]\ntimeout = '10m'\n[hooks.init]\ntimeout = '10m'";

/// BOUND: a wait for a silence's lease, or for several of Prometheus's default intervals.
const LONG_PATIENCE: Duration = Duration::from_secs(8 * 60);

/// A cluster whose nodes run release 1 of `web`, with [`POLICY`] and `more_policy`. The depot has release 2.
pub fn gated_cluster(node_count: usize, more_policy: &str) -> TracedCluster {
    let cluster = TracedCluster::running(node_count, &format!("{POLICY}{more_policy}"), MANIFEST, &HOOKS);
    release(&cluster, "web", 2);
    cluster
}

/// Adds a release with [`HOOKS`].
pub fn release(cluster: &TracedCluster, service: &str, version: u32) {
    cluster.release(service, version, MANIFEST, &HOOKS);
}

/// Starts and connects Alertmanagers that don't share their silences. Their answers count at once.
pub fn connect<const COUNT: usize>(cluster: &TracedCluster) -> [Alertmanager; COUNT] {
    let all: [_; COUNT] =
        std::array::from_fn(|index| Alertmanager::start(cluster.path(&format!("alertmanager-{index}")), Access::Plain));
    let urls = all.each_ref().map(|alertmanager| alertmanager.url.as_str());
    cluster.cli(&format!("alertmanager connect {}", urls.join(" ")));
    cluster.cli("alertmanager set --min-uptime 0s");
    all
}

/// The exit code and the output of `alertmanager test`.
pub fn test_connection(cluster: &TracedCluster) -> (i32, String) {
    let output = cluster.run(&["-o", "json", "alertmanager", "test"]);
    (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
}

/// Waits for a condition that takes minutes.
pub fn within_minutes(what: &str, condition: impl Fn() -> bool) {
    let began_at = Instant::now();
    while !condition() {
        assert!(began_at.elapsed() < LONG_PATIENCE, "not within {LONG_PATIENCE:?}: {what}");
        std::thread::sleep(Duration::from_secs(1));
    }
}

/// The rollout of release 2. A wait fails at once if the rollout pauses or ends too early.
pub struct GatedRollout<'a> {
    cluster: &'a TracedCluster,
    id: String,
}

impl<'a> GatedRollout<'a> {
    pub fn start(cluster: &'a TracedCluster) -> Self {
        Self { cluster, id: cluster.start("web", 2) }
    }

    /// Starts it, and keeps node-1 down until the file `hold-init` is removed.
    pub fn start_until_first_stop(cluster: &'a TracedCluster) -> Self {
        cluster.touch("hold-init");
        let rollout = Self::start(cluster);
        rollout.until_traced("node-1 web init 2");
        rollout
    }

    fn status(&self) -> String {
        self.cluster.status(&self.id)["status"].as_str().unwrap().to_owned()
    }

    pub fn has_verdict(&self) -> bool {
        !matches!(self.status().as_str(), "pending" | "running" | "rolling_back")
    }

    /// The names of the alerts that the cluster counts as firing.
    pub fn firing(&self) -> Vec<String> {
        serde_json::from_value(self.cluster.json("alertmanager status")["groups"][0]["firing"].clone())
            .unwrap_or_default()
    }

    pub fn is_firing(&self, name: &str) -> bool {
        self.firing().iter().any(|firing| firing == name)
    }

    pub fn until(&self, what: &str, condition: impl Fn() -> bool) {
        eventually(what, || {
            let is_met = condition();
            let status = self.status();
            assert!(matches!(status.as_str(), "pending" | "running"), "the rollout is {status}; expected: {what}");
            is_met.then_some(())
        });
    }

    pub fn until_traced(&self, pattern: &str) {
        self.until(pattern, || !self.cluster.trace(pattern).is_empty());
    }

    pub fn until_explained(&self, text: &str) {
        self.until(text, || self.cluster.explain("web").contains(text));
    }

    /// Waits for a poll that has begun after this call. A marker comes and goes, since the poll that first sees it may
    /// have read the other lists earlier.
    pub fn await_poll(&self, alertmanager: &Alertmanager) {
        alertmanager.fire("Marker", "elsewhere");
        self.until("it runs through a poll", || self.is_firing("Marker"));
        alertmanager.resolve("Marker", "elsewhere");
        self.until("it runs through another poll", || !self.is_firing("Marker"));
    }

    #[track_caller]
    pub fn expect_status(&self, expected: &str) {
        eventually(&format!("the rollout is {expected}"), || self.has_verdict().then_some(()));
        assert_eq!(self.status(), expected);
    }

    #[track_caller]
    pub fn expect_success(&self) {
        self.expect_status("succeeded");
        assert!(self.cluster.items("quarantine list").is_empty());
    }

    #[track_caller]
    pub fn expect_rollback_for(&self, alert_name: &str) {
        self.expect_status("rolled_back");
        assert_mentions(&self.cluster.status(&self.id).to_string(), &[alert_name]);
        assert_mentions(&self.cluster.json("quarantine list").to_string(), &[&ident("web", 2)]);
    }
}
