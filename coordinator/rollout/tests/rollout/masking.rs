//! Events from before feature level 11 have a run's secrets, and lose them when they are shown.

use rollcall_ident::RolloutId;
use rollcall_rollout::{
    Event, Job, JobKind, Notice, NoticeKind, NotifyEvent, RolloutStatus, RunJob, TaskChange, TaskEvent, TaskFacts,
    Topic, WaitingOn,
};

fn run(line: &str) -> Job {
    Job::Run(RunJob { arguments: line.split('|').map(str::to_owned).collect(), ..RunJob::default() })
}

fn started(job: String) -> Event {
    let change = TaskChange::Started { job, machine_count: 1 };
    Event::Task(Box::new(TaskEvent { rollout: RolloutId(7), kind: JobKind::Run, change }))
}

fn old_hold() -> WaitingOn {
    WaitingOn::NodeHeld { node: "db-1".parse().unwrap(), by: "ann".to_owned(), reason: Some("token=sesame".to_owned()) }
}

#[test]
fn old_wait_is_masked_except_in_the_form_that_apply_stores() {
    assert_eq!(old_hold().to_string(), "db-1, which ann holds: token=***");
    assert_eq!(format!("{:#}", old_hold()), "db-1, which ann holds: token=sesame");
}

#[test]
fn old_event_is_shown_like_a_new_one() {
    for line in [
        "env|PGPASSWORD=sesame \"and\" \\ sesame|false",
        "sh|-c|cd /\nrequirepass sesame\npsql postgres://app:sesame@db",
        "tool|--password|sesame sesame|two words|",
    ] {
        let shown = started(run(line).whole_description()).masked();
        assert_eq!(shown, started(run(line).description()));
        assert_eq!(shown.clone().masked(), shown);
        assert!(!shown.to_string().contains("sesame"), "{shown}");
    }
}

#[test]
fn old_notice_loses_a_password_that_its_cut_has_left() {
    let facts = TaskFacts {
        id: RolloutId(7),
        kind: JobKind::Run,
        target: "psql postgres://app:sesa…".to_owned(),
        status: RolloutStatus::Paused,
        done_count: 0,
        step_count: 1,
        pause: None,
        waiting: Some(old_hold()),
        node: None,
        detail: "".into(),
        by: None,
        reason: Some("try token=sesame".to_owned()),
    };
    let notice = Notice { kind: NoticeKind::Paused, groups: Vec::new(), topic: Topic::Task(Box::new(facts)) };
    let shown = format!("{:?}", Event::Notify(NotifyEvent::MessageQueued(Box::new(notice))).masked());
    assert!(shown.contains("postgres://app:***") && !shown.contains("sesa"), "{shown}");
}
