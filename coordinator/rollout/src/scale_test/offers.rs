//! Each open page asks for its actions at every update, so that must not scan the members during a rollout.

use super::{Fleet, assert_flat, group, release};
use crate::model::policy::PolicyPatch;

#[test]
fn an_active_rollout_rules_out_undo_without_a_scan() {
    assert_flat(PolicyPatch::default(), |fleet| {
        for version in [2, 3] {
            fleet.start(version);
            fleet.fetch();
            fleet.stage("update", Fleet::update);
        }
        assert_eq!(fleet.state.undo_target(&group()), Some(&release(2)));
        fleet.start(4);
        fleet.each("undo offer", |fleet, _| assert_eq!(fleet.state.undo_target(&group()), None));
    });
}
