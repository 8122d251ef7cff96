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
