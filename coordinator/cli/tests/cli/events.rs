//! `events`: selecting recent events.

use crate::fake::Fake;
use crate::{run, stdout};

fn revisions(fake: &Fake, options: &str) -> Vec<u64> {
    let text = stdout(&run(&fake.endpoint(), &format!("events {options}")));
    text.lines().map(|line| line.split_whitespace().next().unwrap().parse().unwrap()).collect()
}

#[test]
fn last_reads_only_as_far_back_as_needed() {
    let fake = Fake::start();
    fake.script().events[0].revision = 3;
    assert_eq!(revisions(&fake, "--last 1"), [1042]);
    // The first call asks where they begin, which this peer does not say.
    assert!(!fake.script().since[1..].contains(&0));
    assert_eq!(revisions(&fake, "--last 5"), [3, 1020, 1042]);
    assert_eq!(revisions(&fake, "--limit 2"), [3, 1020]);
    assert_eq!(revisions(&fake, "--last 2 --follow"), [1020, 1042]);
}

#[test]
fn since_takes_times_and_durations() {
    let fake = Fake::start();
    let now = jiff::Timestamp::now().as_second();
    for (event, seconds) in fake.script().events.iter_mut().zip([0, 7_200, now]) {
        event.at.as_mut().unwrap().wall_time = Some(prost_types::Timestamp { seconds, nanos: 0 });
    }
    assert_eq!(revisions(&fake, "--since 10m"), [1042]);
    assert_eq!(revisions(&fake, "--since 1970-01-01T03:00:00+01:00"), [1020, 1042]);
    assert_eq!(revisions(&fake, "--since 1970-01-02"), [1042]);
}
