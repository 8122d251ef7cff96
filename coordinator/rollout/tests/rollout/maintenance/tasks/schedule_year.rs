//! A year in which every occurrence has work.

use rollcall_ident::Millis;

use super::super::UPGRADE;
use super::super::fleet::Fleet;

/// Runs the script of each night, after which no timer may be due before the next. Returns the bytes by which the state
/// grows in the last 200 nights. Its lists are full before those.
fn growth_in_a_year(setup: &str, script_of: impl Fn(usize) -> String) -> usize {
    let mut fleet = Fleet::new();
    fleet.expect(&format!("{UPGRADE}; {setup}; clock 3h"));
    let mut sizes = Vec::new();
    for night in 1..=365 {
        fleet.expect(&script_of(night));
        let now = fleet.world.wall_time();
        let state = &fleet.world.state;
        let opening = state.schedules().values().find_map(|schedule| schedule.next_opening(now)).unwrap();
        assert_eq!((state.next_deadline(), state.next_alarm()), (None, Some(opening)), "after night {night}");
        if night == 165 || night == 365 {
            sizes.push(bincode::seal(bincode::Kind::SNAPSHOT, state).len());
        }
        fleet.world.advance(Millis(opening.0 - now.0));
    }
    println!("the state has {sizes:?} bytes");
    sizes[1].saturating_sub(sizes[0])
}

/// One machine can't download in one night of five.
#[test]
#[ignore = "needs an optimised build"]
fn year_of_patches_leaves_the_state_bounded_and_no_timer_between_them() {
    let growth = growth_in_a_year("schedule set daily 03:00 3h", |night| {
        let (job, count) = if night.is_multiple_of(5) { ("no-mirror", 3) } else { ("quick", 4) };
        format!(
            "needs abcd; job a {job}; schedule work; settle; clock 3h; run; ? schedule last => patched {count} of 4"
        )
    });
    assert_eq!(growth, 0);
}

/// The store remembers the ident and the digest of its last 10,000 removed releases.
#[test]
#[ignore = "needs an optimised build"]
fn year_of_upgrades_adds_only_the_digests_of_removed_releases_and_no_timer_between_them() {
    const BYTES_OF_REMOVED_RELEASE: usize = 80;
    let growth = growth_in_a_year("schedule store 1; schedule adopt; schedule set daily 03:00 3h", |night| {
        let version = 100 + night;
        let base = if night == 1 { 1 } else { version - 1 };
        format!(
            "schedule no-work; schedule upgrade {base} {version}; settle; ? schedule last => upgraded to redis {version}"
        )
    });
    assert!(growth <= 200 * BYTES_OF_REMOVED_RELEASE, "{growth}");
}
