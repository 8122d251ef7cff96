//! A step delivers the group's configuration. The agent stores it and uses it for all later starts.

use std::io::Write as _;

use rollcall_proto::v1::{Go, Health, StepOrder};

use crate::support::{Agent, Coordinator, Machine, Package, Said, eventually, ident, step};

/// A release whose service records its configuration.
fn package() -> Package {
    Package::new(1)
        .service("echo \"mode $ROLLCALL_CONFIG_MODE: $(cat $ROLLCALL_CONFIG)\" >> $WITNESS", "exec sleep 1000")
}

fn configured(config: &str) -> String {
    format!("{}@{config}", ident(1))
}

/// A step to the release with this configuration.
async fn run_step(coordinator: &Coordinator, from: Option<&str>, config: &str, mode: &str, fence: u64) -> Said {
    coordinator.drive(true);
    let order = StepOrder {
        rollout_id: format!("r{fence}"),
        from: from.map(configured).unwrap_or_default(),
        to: configured(config),
        config: format!("mode = \"{mode}\"\n"),
        ..step(1, None, fence, Go::Prepare)
    };
    coordinator.order(|orders| orders.step = Some(order));
    coordinator.until_finished(fence).await
}

fn modes(machine: &Machine) -> Vec<String> {
    machine.witness().into_iter().filter(|line| line.starts_with("mode ")).collect()
}

#[tokio::test]
async fn config_change_skips_install_and_survives_an_agent_restart() {
    let machine = Machine::with(&[package()]);
    let coordinator = Coordinator::start().await;
    let agent = machine.start(&coordinator);
    run_step(&coordinator, None, "c5", "one", 10).await;
    let said = run_step(&coordinator, Some("c5"), "c9", "two", 20).await;
    assert_eq!(modes(&machine), ["mode one: mode = \"one\"", "mode two: mode = \"two\""]);
    assert_eq!((machine.starts("install", 1), machine.starts("pre-stop", 1)), (1, 1));
    let status = said.status().unwrap();
    assert_eq!((status.release.as_str(), status.health()), (configured("c9").as_str(), Health::Healthy));

    // The agent must manage without a coordinator.
    coordinator.stop().await;
    agent.kill();
    machine.kill_everything();
    let agent = machine.start(&coordinator);
    eventually("the service with its present configuration", || (modes(&machine).len() == 3).then_some(())).await;
    assert_eq!(modes(&machine)[2], "mode two: mode = \"two\"");

    // If the stored configuration is lost, the service must not start with a different one.
    agent.kill();
    machine.kill_everything();
    std::fs::remove_file(machine.service().join("configs/c9.toml")).unwrap();
    let _agent = machine.start(&coordinator);
    eventually("a word on what is missing", || machine.log().contains("the configuration of acme/app").then_some(()))
        .await;
    assert_eq!(modes(&machine).len(), 3);
}

/// Runs a step with these values, and returns the keys that `run` finds in its variables and the size of its file.
async fn passed_to_hooks(own: &str, of_group: &str, stack_kib: u32) -> (Vec<String>, usize) {
    let run = "{ wc -c < $ROLLCALL_CONFIG; env | sed -n 's/^ROLLCALL_CONFIG_\\([^=]*\\)=.*/\\1/p' | sort; } \
               > $GATES/new; mv $GATES/new $GATES/seen; exec sleep 1000";
    let machine = Machine::with(&[Package::new(1).hook("run", run)]).stack_kib(stack_kib);
    let coordinator = Coordinator::start().await;
    let mut command = machine.command(&[coordinator.address()]);
    let mut file = std::fs::File::options().append(true).open(machine.path().join("node.toml")).unwrap();
    write!(file, "[service.config]\nport = 1\n{own}").unwrap();
    let _agent = Agent::spawn(&mut command);
    coordinator.drive(true);
    let order =
        StepOrder { to: configured("c5"), config: format!("port = 2\n{of_group}"), ..step(1, None, 10, Go::Prepare) };
    coordinator.order(|orders| orders.step = Some(order));
    assert_eq!(coordinator.until_finished(10).await.status().unwrap().health(), Health::Healthy);
    let seen =
        eventually("the service's notes", || std::fs::read_to_string(machine.path().join("gates/seen")).ok()).await;
    let mut lines = seen.lines();
    let file_bytes = lines.next().unwrap().parse().unwrap();
    (lines.map(str::to_owned).collect(), file_bytes)
}

fn setting(key: &str, bytes: usize) -> String {
    format!("{key} = \"{}\"\n", "x".repeat(bytes))
}

#[tokio::test]
async fn long_value_is_passed_in_the_file_only() {
    let long = 35 * rustix::param::page_size();
    let values = setting("long", long) + &setting("medium", 100_000);
    for (own, of_group) in [(values.as_str(), ""), ("", values.as_str())] {
        let (keys, file_bytes) = passed_to_hooks(own, of_group, 8192).await;
        assert_eq!(keys, ["MEDIUM", "PORT"]);
        assert!(file_bytes > long + 100_000);
    }
}

#[tokio::test]
async fn longest_of_many_values_are_passed_in_the_file_only() {
    // The environment can hold 1 MiB.
    let values = |name: &str, bytes| String::from_iter((0..7).map(|i| setting(&format!("{name}{i}"), bytes)));
    let (keys, file_bytes) = passed_to_hooks(&values("own", 120_000), &values("group", 100_000), 4096).await;
    assert_eq!(keys.iter().filter(|key| key.starts_with("GROUP") || *key == "PORT").count(), 8, "{keys:?}");
    assert!(keys.len() < 15 && file_bytes > 7 * 220_000, "{keys:?}");
}
