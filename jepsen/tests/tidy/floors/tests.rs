//! Plants each kind of violation in a small tree.

use super::{AGENT, Building, STATE_MACHINE, Sources};

/// The violations in these files, beside the building's empty floors.
fn found_among(building: &Building, files: &[(&str, &str)]) -> Vec<String> {
    let mut sources: Sources =
        building.floors.iter().map(|folder| (format!("{folder}/mod.rs"), String::new())).collect();
    sources.extend(files.iter().map(|(file, text)| ((*file).to_owned(), (*text).to_owned())));
    building.violations(&sources)
}

fn found_in(files: &[(&str, &str)]) -> Vec<String> {
    found_among(&STATE_MACHINE, files)
}

#[test]
fn imports_that_go_down_pass() {
    let gate = "use super::budget::check; use crate::model::{map::Map, state::{self, State},};
                pub(in crate::rules) fn admit() {}
                #[cfg(test)] mod tests { use super::*; }";
    assert_eq!(found_in(&[("rules/gate.rs", gate), ("derived/plan.rs", "use crate::apply::Applied;")]), [""; 0]);
}

#[test]
fn comments_and_strings_are_ignored() {
    let text = r##"/// See [`crate::apply::Applied`].
        fn name<'a>() { /* crate::State */ ('"', '\'', '{', "\" crate::apply::X", r#"" crate::apply::Y"#); }"##;
    assert_eq!(found_in(&[("model/state.rs", text)]), [""; 0]);
}

#[test]
fn file_outside_the_floors_is_found() {
    assert_eq!(found_in(&[("gate.rs", "")]), ["gate.rs is on no floor"]);
    assert_eq!(found_in(&[("legacy/new.rs", "")]), ["legacy/new.rs is on no floor"]);
    assert_eq!(STATE_MACHINE.violations(&Sources::new()).len(), STATE_MACHINE.floors.len());
}

#[test]
fn path_to_a_higher_floor_is_found_in_every_form() {
    for text in [
        "use crate::derived::plan::plan;",
        "use crate::{model::map::Map as Table, derived::{plan::plan}};",
        "use super::super::derived::plan::plan;",
        "fn run() { crate::derived::plan::plan(); }",
        "macro_rules! run { () => { $crate::derived::plan::plan() }; }",
        "#[cfg(test)] mod tests { use super::super::super::derived::plan::plan; }",
    ] {
        let expected = "apply/step.rs:1: apply names derived::plan::plan, which is in derived";
        assert_eq!(found_in(&[("apply/step.rs", text)]), [expected], "{text}");
    }
}

#[test]
fn path_that_hides_its_owner_is_found() {
    for (text, path) in [
        ("use crate::State;", "State"),
        ("use crate::{model::map::Map, State};", "State"),
        ("use super::super::State;", "State"),
        ("fn run() { crate::plan(); }", "plan"),
        ("use crate::*;", "*"),
        ("use crate as root;", ""),
        ("use crate::rules;", "rules"),
        ("use super::*;", "rules::*"),
    ] {
        let expected = format!("rules/gate.rs:1: crate::{path} does not name the owner");
        assert_eq!(found_in(&[("rules/gate.rs", text)]), [expected], "{text}");
    }
    let expected = "model/mod.rs:2: a re-export of a floor hides the owner";
    assert_eq!(found_in(&[("model/mod.rs", "mod state;\npub(crate) use state::*;")]), [expected]);
}

#[test]
fn cycle_is_found_in_the_rules_and_allowed_in_the_model() {
    let rules = [
        ("rules/budget/count.rs", "use crate::rules::gate::admit;"),
        ("rules/gate.rs", "use super::lanes;"),
        ("rules/lanes.rs", "use crate::rules::{budget, quorum};"),
    ];
    assert_eq!(found_in(&rules), ["rules has a cycle: budget -> gate -> lanes -> budget"]);
    let derived = [("derived/plan.rs", "use super::explain;"), ("derived/explain.rs", "use super::plan;")];
    assert_eq!(found_in(&derived), ["derived has a cycle: explain -> plan -> explain"]);
    assert_eq!(found_in(&[("model/log.rs", "use super::state;"), ("model/state.rs", "use super::log;")]), [""; 0]);
}

#[test]
fn call_of_a_higher_floors_method_is_found() {
    let access = "impl State { pub fn authorize(&self) {} pub(crate) fn of() {} fn private(&self) {} }";
    let calling = |body: &str| {
        let state = format!("pub struct State; impl State {{ fn run(&self) {{ {body} }} }}");
        found_in(&[("rules/access.rs", access), ("model/state.rs", &state)])
    };
    for (body, name) in
        [("self.authorize()", "authorize"), ("all.map(State::authorize)", "authorize"), ("Self::of()", "of")]
    {
        assert_eq!(calling(body), [format!("model/state.rs:1: model calls State::{name}, which is in rules")]);
    }
    assert_eq!(calling("Other::of(); tally.of(); other.private(); self.authorize"), [""; 0]);
}

#[test]
fn frozen_code_is_no_way_up() {
    let frozen = ("legacy/disruptions.rs", "use crate::apply::Transition; fn cost() {} fn migrate(it: Transition) {}");
    let calling = |file, text| found_in(&[frozen, (file, text)]);
    assert_eq!(calling("rules/budget.rs", "use crate::legacy; fn run() { legacy::cost(); }"), [""; 0]);
    assert_eq!(
        calling("model/state.rs", "use crate::legacy; fn run() { legacy::cost(); }"),
        ["model/state.rs:1: model names legacy::cost, which is in rules"]
    );
    assert_eq!(
        calling("rules/budget.rs", "use crate::legacy::migrate;"),
        ["rules/budget.rs:1: rules names legacy::migrate, which is in apply"]
    );
    for (text, name) in [
        ("use crate::apply::Transition; fn cost(it: Transition) {}", "Transition"),
        ("fn cost() { migrate() } fn migrate() {}", "migrate"),
    ] {
        let expected = format!("legacy/disruptions.rs:1: rules names {name}, which is in apply");
        assert_eq!(found_in(&[("legacy/disruptions.rs", text)]), [expected]);
    }
}

#[test]
fn agent_has_its_own_floors_and_no_cycle_on_any() {
    assert_eq!(
        found_among(&AGENT, &[("tools/hooks/run.rs", "use crate::duties::step::Engine;")]),
        ["tools/hooks/run.rs:1: tools names duties::step::Engine, which is in duties"]
    );
    let cycle = [("duties/lock/mod.rs", "use super::task;"), ("duties/task/run.rs", "use crate::duties::lock;")];
    assert_eq!(found_among(&AGENT, &cycle), ["duties has a cycle: lock -> task -> lock"]);
}

#[test]
fn namesake_of_a_lower_type_adds_no_method_to_it() {
    let lower = ("host/disk.rs", "struct Record; fn run() { file.load(); }");
    let higher = ("duties/lock.rs", "struct Record; impl Record { pub fn load(&self) {} }");
    assert_eq!(found_among(&AGENT, &[lower, higher]), [""; 0]);
}
