//! The cost of the alert gate.

use rollcall_ident::Millis;

use super::meter::Work;
use super::{Fleet, assert_flat, group, sizes};
use crate::derived::plan::plan;
use crate::model::alerts::{Alert, AlertCommand, AlertReport, Connection};
use crate::model::log::Command;
use crate::model::policy::PolicyPatch;
use crate::model::state::RolloutStatus;

fn with_lists() -> PolicyPatch {
    let list = || Some(vec!["job=redis".to_owned()]);
    PolicyPatch {
        hold_on_alerts: list(),
        fail_on_alerts: list(),
        max_parallel: "1".parse().ok(),
        ..PolicyPatch::default()
    }
}

impl Fleet {
    fn start_with_alertmanager(&mut self) {
        let connection = Connection { urls: vec!["http://am".to_owned()], ca: String::new(), sealed_header: None };
        self.run(Command::Alerts(Box::new(AlertCommand::Connect(connection))));
        self.start(2);
        self.fetch();
    }

    fn answer(&mut self, names: &[&str]) {
        let alert = |name: &&str| Alert {
            name: (*name).to_owned(),
            labels: String::new(),
            link: String::new(),
            fails: false,
            is_silenced: false,
        };
        let reports =
            vec![(group(), AlertReport::Answered { alerts: names.iter().map(alert).collect(), has_unlisted: false })];
        self.run(Command::Alerts(Box::new(AlertCommand::NoteAlerts { based_on: self.state.revision, reports })));
    }
}

/// The cost of the whole group, and not that of each member. The margin allows for deeper trees.
#[test]
fn alert_that_comes_and_goes_costs_the_same_for_ten_members_and_for_many() {
    let [small, large] = [10, sizes()[0].max(1_000)].map(|size| {
        let mut fleet = Fleet::new(size, with_lists());
        fleet.start_with_alertmanager();
        let ((), done) = Work::measure(|| {
            for (names, grants) in [(&["Incident"][..], 0), (&[], 1), (&["Incident"], 0)] {
                fleet.answer(names);
                assert_eq!(plan(&fleet.state).len(), grants);
            }
        });
        done.cost()
    });
    assert!(large <= small + small / 3, "{small} grows to {large}");
}

#[test]
fn rollout_behind_the_gate() {
    assert_flat(PolicyPatch { alert_watch_time: Some(Millis::from_secs(1)), ..with_lists() }, |fleet| {
        fleet.start_with_alertmanager();
        fleet.answer(&["Incident"]);
        fleet.read();
        for _ in 0..3 {
            fleet.answer(&[]);
            fleet.stage("update", Fleet::update);
            fleet.wait("watch", 1);
        }
        assert_eq!(fleet.rollout().status, RolloutStatus::Succeeded);
    });
}
