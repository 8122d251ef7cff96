//! Reporting of health, role and priority, to the coordinator and over HTTP.

use std::io::{Read, Write};
use std::net::TcpStream;

use rollcall_proto::v1::report::Kind as Reported;
use rollcall_proto::v1::{Go, Health};

use crate::support::{Coordinator, Machine, Package, eventually, reserve_port};

const HEALTH: &str = "cat $GATES/said 2>/dev/null; [ -e $GATES/code ] && exit $(cat $GATES/code); exit 0";

async fn running(package: Package) -> (Machine, Coordinator, crate::support::Agent) {
    let port = reserve_port();
    let machine = Machine::with(&[package]).config(&format!("http = \"{port}\"\n"));
    std::fs::write(machine.path().join("http"), port.to_string()).unwrap();
    let coordinator = Coordinator::start().await;
    let agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    (machine, coordinator, agent)
}

/// Status code and body.
fn get(machine: &Machine, path: &str) -> (u16, String) {
    let address = std::fs::read_to_string(machine.path().join("http")).unwrap();
    let mut stream = TcpStream::connect(address).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    let code = answer.split(' ').nth(1).unwrap().parse().unwrap();
    (code, answer)
}

fn say(machine: &Machine, name: &str, text: &str) {
    std::fs::write(machine.path().join("gates").join(name), text).unwrap();
}

#[tokio::test]
async fn every_exit_code_reaches_the_coordinator_and_http() {
    let (machine, coordinator, _agent) = running(Package::new(1).hook("health-check", HEALTH)).await;
    let path = "/services/app/default/health";
    for (code, health, http) in
        [(1, Health::Warning, 200), (2, Health::Critical, 503), (7, Health::Unknown, 500), (0, Health::Healthy, 200)]
    {
        say(&machine, "said", "lag 7 s\n");
        say(&machine, "code", &code.to_string());
        let said = coordinator.until("the health", |said| said.status().unwrap().health() == health).await;
        if code == 2 {
            assert_eq!(said.status().unwrap().health_detail, "lag 7 s");
        }
        assert_eq!(get(&machine, path).0, http);
    }
    assert_eq!(get(&machine, "/services/app/other/health").0, 404);
    assert!(get(&machine, "/services").1.contains("\"health\":\"healthy\""));
    let metrics = get(&machine, "/metrics").1;
    assert!(metrics.contains("rollcall_agent_service_health{group=\"app.default\",health=\"healthy\"} 1"), "{metrics}");
    assert!(metrics.contains("rollcall_agent_session_up 1"));
}

#[tokio::test]
async fn role_and_priority_are_reported_when_they_change() {
    let package = Package::new(1).hook("health-check", HEALTH).hook("suitability", "echo thinking; echo 42");
    let (machine, coordinator, _agent) = running(package).await;
    coordinator.until("the priority", |said| said.status().unwrap().priority == Some(42)).await;
    assert!(!coordinator.said().status().unwrap().primary);
    say(&machine, "said", "status primary=true\n");
    coordinator.until("the role", |said| said.status().unwrap().primary).await;
    say(&machine, "said", "");
    coordinator.until("the end of the role", |said| !said.status().unwrap().primary).await;
    std::fs::write(machine.service().join("status.toml"), "primary = true\n").unwrap();
    coordinator.until("the role by file", |said| said.status().unwrap().primary).await;
}

/// The names and the problem in the last report of sets.
fn sets(said: &crate::support::Said) -> Option<(&[String], &str)> {
    let list = said.status()?.facts.as_ref()?.sets.as_ref()?;
    Some((&list.names, &list.problem))
}

async fn until_sets(coordinator: &Coordinator, names: &[impl AsRef<str>], problem: &str) {
    let is_reported = |(found, cause): (&[String], &str)| {
        found.iter().map(String::as_str).eq(names.iter().map(AsRef::as_ref))
            && cause.contains(problem)
            && cause.is_empty() == problem.is_empty()
    };
    coordinator.until(&format!("{} sets {problem}", names.len()), |said| sets(said).is_some_and(is_reported)).await;
}

/// Names that sort like their numbers. 4,096 of them reach both limits.
fn partitions(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{number:064}")).collect()
}

const NO_SETS: [&str; 0] = [];

#[tokio::test]
async fn sets_in_the_status_file_are_reported_whole_or_not_at_all() {
    let (machine, coordinator, _agent) = running(Package::new(1)).await;
    let write = |text: &str| std::fs::write(machine.service().join("status.toml"), text).unwrap();
    write("\u{feff}primary = true\r\nsets = [\r\n  \"b\",\r\n  \"a\",\r\n]\r\n");
    until_sets(&coordinator, &["a", "b"], "").await;
    write(&format!("sets = {:#?}", partitions(4_096)));
    until_sets(&coordinator, &partitions(4_096), "").await;
    for (text, problem) in [
        (format!("sets = {:?}", partitions(4_097)), "status.toml: it names 4097 sets, and the limit is 4096"),
        ("sets = [\"a\",\n".to_owned(), "incomplete"),
        (String::new(), "it is empty"),
        ("sets = true".to_owned(), "sets has the value true"),
        (format!("sets = \"a\"{}", "\n".repeat(1 << 20)), "1048576 are allowed"),
    ] {
        write(&text);
        until_sets(&coordinator, &NO_SETS, problem).await;
    }
    write("primary = false");
    coordinator.until("the end of the sets", |said| sets(said).is_none()).await;
}

#[tokio::test]
async fn sets_of_the_health_check_win_and_are_reported_only_when_they_change() {
    let check = format!("echo x >> looks; {HEALTH}");
    let (machine, coordinator, _agent) = running(Package::new(1).hook("health-check", &check)).await;
    std::fs::write(machine.service().join("status.toml"), "set = \"of-file\"").unwrap();
    until_sets(&coordinator, &["of-file"], "").await;

    // The line is longer than the tail of a hook's output, and must not displace the role.
    let mut names = partitions(1_000);
    say(&machine, "said", &format!("status primary=true\nstatus sets={}\nok\n", names.join(",")));
    until_sets(&coordinator, &names, "").await;
    assert!(coordinator.said().status().unwrap().primary);

    let report_count = coordinator.said().reports.len();
    names.reverse();
    say(&machine, "next", &format!("status primary=true\nstatus sets={}", names.join(", ")));
    std::fs::rename(machine.path().join("gates/next"), machine.path().join("gates/said")).unwrap();
    let looks = || std::fs::read_to_string(machine.service().join("looks")).unwrap().lines().count();
    let enough = looks() + 2;
    eventually("two more samples", || (looks() >= enough).then_some(())).await;
    assert_eq!(coordinator.said().reports.len(), report_count);

    say(&machine, "said", &format!("status sets={}b\n", "a,".repeat(300_000)));
    until_sets(&coordinator, &NO_SETS, "health-check: its line `status sets=` has more than").await;
}

#[tokio::test]
async fn tolerated_failure_of_a_check_drops_no_set_and_no_vote() {
    let check = "[ -e $GATES/sick ] && { echo status sets=a,c; exit 2; }; echo status sets=a,b; echo status voters=3";
    let (machine, coordinator, _agent) = running(Package::new(1).hook("health-check", check)).await;
    coordinator.order(|orders| orders.failure_threshold = 1_000);
    let ordered = format!("orders revision={}\n", coordinator.revision());
    eventually("the threshold", || machine.log().contains(&ordered).then_some(())).await;
    machine.open("sick");
    let has_new_set = |said: &crate::support::Said| sets(said).is_some_and(|(names, _)| names.contains(&"c".into()));
    let said = coordinator.until("the failed check", has_new_set).await;
    let status = said.status().unwrap();
    assert_eq!((status.health(), status.facts.as_ref().unwrap().voters), (Health::Healthy, Some(3)));
    assert_eq!(sets(&said).unwrap().0, ["a", "b", "c"]);
}

#[tokio::test]
async fn without_a_check_a_process_that_stays_up_is_healthy() {
    let (_machine, coordinator, _agent) = running(Package::new(1).without("health-check")).await;
    assert!(coordinator.said().is_healthy(1));
}

/// The health details reported from index `before` on.
fn details_since(said: &crate::support::Said, before: usize) -> Vec<String> {
    let statuses = said.reports[before..].iter().filter_map(|report| match &report.kind {
        Some(Reported::Status(status)) => Some(status.health_detail.clone()),
        _ => None,
    });
    statuses.collect()
}

#[tokio::test]
async fn reports_of_a_changed_message_are_rate_limited() {
    // Each sample prints a new message until the file `rest` exists. Samples are much faster than the 1 s interval.
    let check = "echo x >> looks; [ -e $GATES/rest ] || echo x >> count; wc -l < count; exit 2";
    let package = Package::new(1).hook("health-check", check);
    let machine = Machine::with(&[package]);
    let coordinator = Coordinator::start().await;
    let _agent = machine.start(&coordinator);
    coordinator.order_step_up_to(1, None, 10, Go::Replace);
    let is_critical = |said: &crate::support::Said| {
        said.status().is_some_and(|status| status.health() == Health::Critical && status.health_detail.trim() == "1")
    };
    let before = coordinator.until("the first messages", is_critical).await.reports.len();
    let said = coordinator.until("other messages", |said| details_since(said, before).len() >= 2).await;
    let messages: Vec<u32> =
        details_since(&said, before).iter().map(|messages| messages.trim().parse().unwrap()).collect();
    assert!(messages[0] > 1 && messages[1] > messages[0], "{messages:?}");
    say(&machine, "rest", "");
    let last = || std::fs::read_to_string(machine.service().join("count")).unwrap().lines().count().to_string();
    let said =
        coordinator.until("the last messages", |said| said.status().unwrap().health_detail.trim() == last()).await;
    // An unchanged status is not reported again.
    let looks = || std::fs::read_to_string(machine.service().join("looks")).unwrap().lines().count();
    let enough = looks() + 4;
    eventually("some more looks", || (looks() >= enough).then_some(())).await;
    assert_eq!(coordinator.said().reports.len(), said.reports.len());
}

#[tokio::test]
async fn health_after_a_clean_stop_does_not_repeat_an_earlier_crash() {
    let run = "[ -e crashed ] || { touch crashed; exit 7; }; touch up; exec sleep 1000";
    let package = Package::new(1).hook("run", run).hook("health-check", "test -e up");
    let (machine, coordinator, _agent) = running(package).await;
    Package::new(2).gate("install").write(&machine.depot());
    coordinator.order_step(2, Some(1), 20, Go::Prepare);
    let said = coordinator.until("the stop", |said| said.status().unwrap().instance.is_none()).await;
    assert_eq!(machine.starts("run", 1), 2);
    assert_eq!(said.status().unwrap().health_detail, "not running");
}
