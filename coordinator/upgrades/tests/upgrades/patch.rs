//! When a patch has a reason to start.

use rollcall_upgrades::Refusal;
use rollcall_upgrades::patch::{MachinePlan, Survey};

use crate::support::words;

#[test]
fn machine_that_was_not_asked_is_never_called_patched() {
    let idle = Survey { answers: vec![("m1".to_owned(), Ok(MachinePlan::default()))], ..Survey::default() };
    assert_eq!(idle.check_work(), Err(Refusal::NothingToPatch));
    let partial = Survey { offline: words("m10"), too_old: words("m2"), ..idle };
    assert_eq!(partial.check_work(), Err(Refusal::MachinesMissed(words("m2 m10"))));
    assert_eq!(Survey { keeps_going: true, ..partial }.check_work(), Ok(()));
}

#[test]
fn dead_source_is_never_called_nothing_to_patch() {
    let plan = MachinePlan { has_dead_source: true, ..MachinePlan::default() };
    let survey = Survey { answers: vec![("m1".to_owned(), Ok(plan))], ..Survey::default() };
    assert_eq!(survey.check_work(), Err(Refusal::SourcesUnread(words("m1"))));
}
