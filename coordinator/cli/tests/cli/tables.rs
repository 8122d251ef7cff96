//! Table layout: widths, order and escaping.

use crate::fake::Fake;
use crate::{rollcall, run, samples, stderr, stdout};

#[test]
fn narrow_table_drops_whole_columns_and_keeps_one_line_per_row() {
    let fake = Fake::start();
    let table = |columns: &str, format: &str| {
        let arguments = ["--endpoints", &fake.endpoint(), "node", "list", "-o", format];
        stdout(&rollcall().env("COLUMNS", columns).args(arguments).output().unwrap())
    };
    let full = table("", "table");
    assert_eq!(table("40", "wide"), full);
    for width in [20, 40, 60, 80] {
        let narrow = table(&width.to_string(), "table");
        assert_eq!(narrow.lines().count(), 2, "{narrow}");
        assert!(narrow.starts_with("NODE") && narrow.lines().all(|line| line.len() <= width), "{narrow}");
        assert!(narrow.split_whitespace().all(|word| full.split_whitespace().any(|whole| whole == word)), "{narrow}");
    }
}

/// What a terminal of 200 columns shows.
fn on_terminal(fake: &Fake, line: &str) -> String {
    let program = assert_cmd::cargo::cargo_bin!("rollcall").display();
    let line = format!("stty cols 200; '{program}' --endpoints {} {line}", fake.endpoint());
    let mut script = std::process::Command::new("script");
    script
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap())
        .env("NO_COLOR", "1")
        .env("XDG_CONFIG_HOME", "/nowhere");
    let output = script.args(["--quiet", "--command", &line, "/dev/null"]).output().unwrap();
    stdout(&output).replace('\r', "")
}

#[test]
fn terminal_gets_100_columns_without_internals_and_a_pipe_keeps_them() {
    let fake = Fake::start();
    for (line, internals) in [
        ("cluster status", &["revision", "feature level", "HOLDS", "LEVEL"][..]),
        ("node get redis-3", &["revision", "fence", "epoch"]),
        ("rollout status r1000", &["revision"]),
        ("rollout pause r1000", &["revision"]),
        ("token list", &["FENCE"]),
        ("node list", &["RELEASE"]),
    ] {
        let (brief, wide) = (on_terminal(&fake, line), on_terminal(&fake, &format!("{line} -o wide")));
        let piped = stdout(&run(&fake.endpoint(), line));
        assert!(brief.lines().all(|line| line.chars().count() <= 100), "{brief}");
        for word in internals {
            assert_eq!([&brief, &wide, &piped].map(|text| text.contains(word)), [false, true, true], "{word}: {brief}");
        }
    }
}

#[test]
fn peer_has_its_host_second_on_a_terminal_and_last_in_a_pipe() {
    let fake = Fake::start();
    let row = |text: &str| {
        text.lines()
            .find(|line| line.starts_with("2 "))
            .unwrap()
            .split_whitespace()
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    assert_eq!(row(&on_terminal(&fake, "cluster status"))[..3], ["2", "m2", "10.0.0.2:7400"]);
    let piped = row(&stdout(&run(&fake.endpoint(), "cluster status")));
    assert_eq!([&piped[1], piped.last().unwrap()], ["10.0.0.2:7400", "m2"]);
}

#[test]
fn equal_findings_are_one_unless_the_output_is_wide() {
    let fake = Fake::start();
    let finding = |node: &str, text: &str| rollcall_proto::v1::Finding {
        severity: "warning".to_owned(),
        check: "member_warns".to_owned(),
        subject: format!("node {node}"),
        text: text.to_owned(),
        advice: format!("see `rollcall logs db {node}`"),
        advice_list: Vec::new(),
    };
    fake.script().findings = vec![finding("m10", "it lags"), finding("m1", "it is full"), finding("m2", "it lags")];
    let folded = "warning  nodes m2, m10: member_warns\n  it lags\n  → see `rollcall logs db NODE`\n\n\
                  warning  node m1: member_warns\n  it is full\n  → see `rollcall logs db m1`\n\n14 checks over 3 peers: 3 warnings\n";
    assert_eq!(stdout(&run(&fake.endpoint(), "doctor")), folded);
    assert_eq!(stdout(&run(&fake.endpoint(), "doctor -o wide")).matches("it lags").count(), 2);
}

#[test]
fn names_are_listed_in_natural_order() {
    let fake = Fake::start();
    fake.script().node_count = 9;
    let text = stdout(&run(&fake.endpoint(), "node list --limit 8"));
    let names: Vec<_> = text.lines().skip(1).map(|line| line.split(' ').next().unwrap()).collect();
    assert_eq!(names, Vec::from_iter((3..=10).map(|number| format!("redis-{number}"))));
}

#[test]
fn control_characters_from_hooks_are_escaped_for_people_only() {
    const RAW: &str = "\x1b[31mdown\rok";
    let fake = Fake::start();
    let mut rollout = samples::paused_rollout();
    let failure = rollout.steps.iter_mut().find_map(|step| step.failure.as_mut()).unwrap();
    (failure.detail, failure.output) = (RAW.to_owned(), RAW.to_owned());
    fake.script().watches = [vec![Ok(rollout.clone())]].into();
    fake.script().rollout = Some(rollout);
    fake.script().events[0].message = RAW.to_owned();
    fake.script().end = Some(RAW.to_owned());
    for line in ["rollout status r1000", "events", "explain r1000", "rollout status r1000 -w --fail-on-pause"] {
        let output = run(&fake.endpoint(), line);
        let text = stdout(&output) + &stderr(&output);
        assert!(text.contains(r"\x1b[31mdown\rok") && !text.contains(['\x1b', '\r']), "{line}: {text:?}");
    }
    assert!(stdout(&run(&fake.endpoint(), "rollout status r1000 -o json")).contains(r"\u001b[31mdown\rok"));
    assert!(!stdout(&run(&fake.endpoint(), "rollout status r1000 -o yaml")).contains(['\x1b', '\r']));
}
