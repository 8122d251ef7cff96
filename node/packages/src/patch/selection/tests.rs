use proptest::prelude::*;

use super::*;
use crate::manager::Package;
use crate::patch::Adopted;

/// A machine whose packages are all in version 1. A name's part before a hyphen is its source.
#[derive(Debug, Default)]
struct Machine {
    installed: Installed,
    updates: Updates,
    successors: BTreeMap<String, Pin>,
    cut_off: BTreeSet<Pin>,
    /// An upgrade of the first package needs the newest version of the second.
    needs: Vec<(String, String)>,
    /// An upgrade of the first package removes the second.
    removes: Vec<(String, String)>,
}

impl Machine {
    fn with_updates(names: &str) -> Self {
        let mut machine = Self::default();
        for name in names.split(' ') {
            let package = Package {
                version: "1".to_owned(),
                architecture: "all".to_owned(),
                source: name.split('-').next().unwrap().to_owned(),
                is_complete: true,
                is_held: false,
            };
            machine.installed.0.insert(name.to_owned(), package);
            let newer = |version: &str| Newer {
                version: version.to_owned(),
                urgency: Urgency::Other,
                standing: Standing::Offered,
            };
            machine.updates.insert(name.to_owned(), vec![newer("3"), newer("2")]);
        }
        machine
    }

    fn needing(mut self, name: &str, dependency: &str) -> Self {
        self.needs.push((name.to_owned(), dependency.to_owned()));
        self
    }

    fn newest(&mut self, name: &str) -> &mut Newer {
        &mut self.updates.get_mut(name).unwrap()[0]
    }

    fn solve(&self, pins: &[Pin]) -> Result<Vec<Change>> {
        if let Some(pin) = pins.iter().find(|pin| !["1", "2", "3"].contains(&&*pin.version)) {
            return Err(Error::Failed(format!("no {pin}")));
        }
        let change = |name: &str, to: Option<&str>| Change {
            name: name.to_owned(),
            from: self.installed.version_of(name).cloned(),
            to: to.map(str::to_owned),
        };
        let mut changes: Vec<Change> = pins.iter().map(|pin| change(&pin.name, Some(&pin.version))).collect();
        let has = |changes: &[Change], name: &str| changes.iter().any(|change| change.name == name);
        while let Some((_, needed)) = self.needs.iter().find(|(by, it)| has(&changes, by) && !has(&changes, it)) {
            changes.push(change(needed, Some("3")));
        }
        let removed = self.removes.iter().filter(|(by, _)| has(&changes, by)).map(|(_, name)| change(name, None));
        Ok([removed.collect(), changes.clone()].concat())
    }

    fn select(&self, wish: &PatchWish) -> Result<Selection> {
        let selector = Selector {
            wish,
            named: PackagePatterns::new(&wish.packages)?,
            excluded: Patterns::new(&wish.exclude)?,
            installed: &self.installed,
            updates: &self.updates,
            successors: &self.successors,
            cut_off: &self.cut_off,
            solve: &|pins| self.solve(pins),
            is_lower: &|left, right| left < right,
        };
        selector.select(&[])
    }

    /// The changes in one line, and then a line for each update that is left out.
    fn describe(&self, wish: &PatchWish) -> Vec<String> {
        let Selection { changes, left_out, .. } = self.select(wish).unwrap();
        let left_out = left_out.iter().map(|it| format!("{}={}: {}", it.name, it.to, it.reason));
        [listed(changes)].into_iter().chain(left_out).collect()
    }
}

#[test]
fn patterns_take_the_packages_of_a_source_and_what_they_need() {
    let machine = Machine::with_updates("ssl-lib ssl-tools libc vim redis").needing("ssl-lib", "libc");
    let only = |pattern: &str, wish: PatchWish| PatchWish { packages: vec![pattern.to_owned()], ..wish };
    let names = |wish: &PatchWish| {
        let Selection { changes, left_out, .. } = machine.select(wish).unwrap();
        let left_out = left_out.iter().map(|update| format!("({} {})", update.name, update.reason));
        listed(changes.into_iter().map(|change| change.name).chain(left_out))
    };
    assert_eq!(names(&only("SSL", PatchWish::default())), "libc ssl-lib ssl-tools");
    // Only other machines have needed the listed versions of libc and vim.
    assert_eq!(names(&only("ssl-t*", exactly("ssl-tools=3 libc=3 vim=2.5"))), "ssl-tools");
    let adopted = vec![Adopted { group: "cache".to_owned(), names: vec!["redis".to_owned()] }];
    assert_eq!(names(&only("[rv]*", PatchWish { adopted, ..PatchWish::default() })), "vim (redis adopted by cache)");
}

#[test]
fn pattern_of_a_kernel_takes_the_package_that_brings_the_next_one() {
    let mut machine = Machine::with_updates("linux-image-amd64 linux-image-6.1.0-9-amd64 linux-libc-dev vim");
    machine.updates.remove("linux-image-6.1.0-9-amd64");
    machine.installed.0.get_mut("linux-image-amd64").unwrap().source = "linux-signed-amd64".to_owned();
    let takes_next_kernel = |pattern: &str| {
        let wish = PatchWish { packages: vec![pattern.to_owned()], ..PatchWish::default() };
        machine.select(&wish).unwrap().changes.iter().any(|change| change.name == "linux-image-amd64")
    };
    assert_eq!(["linux", "linux-image-6.1.0-9-amd64", "linux-libc-dev"].map(takes_next_kernel), [true, true, false]);
}

#[test]
fn pattern_names_a_fix_that_a_priority_keeps_back() {
    let mut machine = Machine::with_updates("ssl");
    let fix = Newer { version: "2".to_owned(), urgency: Urgency::Security, standing: Standing::Optional };
    machine.updates.insert("ssl".to_owned(), vec![fix]);
    let wish = PatchWish { packages: vec!["ssl".to_owned()], ..PatchWish::default() };
    assert_eq!(machine.describe(&wish), ["", "ssl=2: held"]);
}

fn exactly(list: &str) -> PatchWish {
    let pins = list.split(' ').map(|pin| pin.split_once('=').unwrap()).map(|(name, version)| Pin::new(name, version));
    PatchWish { versions: Some(pins.collect()), ..PatchWish::default() }
}

#[test]
fn whatever_is_left_out_has_its_reason() {
    let mut machine = Machine::with_updates("db db-tools fine held phased plugin remover skipped user")
        .needing("fine", "new")
        .needing("plugin", "db")
        .needing("user", "skipped");
    machine.removes.push(("remover".to_owned(), "old".to_owned()));
    machine.installed.0.get_mut("held").unwrap().is_held = true;
    machine.newest("phased").standing = Standing::Phased;
    let adopted = vec![Adopted { group: "db.default".to_owned(), names: vec!["db".to_owned()] }];
    let expected = [
        "fine=3 new=3 phased=2",
        "db=3: adopted by db.default",
        "db-tools=3: adopted by db.default",
        "held=3: held",
        "phased=3: phased",
        "plugin=3: adopted by db.default",
        "remover=3: would remove old",
        "skipped=3: excluded",
        "user=3: blocked: it needs skipped=3, which is excluded",
    ];
    assert_eq!(
        machine.describe(&PatchWish { adopted, exclude: vec!["skip*".to_owned()], ..PatchWish::default() }),
        expected
    );
}

#[test]
fn list_of_a_follower_binds_new_packages_and_waits_for_a_dropped_version() {
    let machine = Machine::with_updates("app dropped").needing("app", "new");
    let following = |list: &str| machine.describe(&PatchWish { lists_all: true, ..exactly(list) });
    assert_eq!(following("app=3 new=2 dropped=3"), ["app=3 dropped=3 new=2"]);
    let waiting = following("app=3 dropped=2.5");
    assert_eq!(waiting[0], "");
    assert!(
        waiting[1].starts_with("dropped=2.5: ") && waiting[2].starts_with("app=3: blocked: it needs new=3"),
        "{waiting:?}"
    );
    assert_eq!(following("app=3 new=2.5 dropped=3")[0], "dropped=3");
}

#[test]
fn phased_version_of_the_list_is_installed_only_like_another_patch() {
    let mut machine = Machine::with_updates("phased user").needing("user", "phased");
    machine.updates.get_mut("phased").unwrap().iter_mut().for_each(|newer| newer.standing = Standing::Phased);
    let like = exactly("phased=3 user=3");
    assert_eq!(machine.describe(&like), ["phased=3 user=3"]);
    let expected = ["", "phased=3: phased", "user=3: blocked: it needs phased=3, which is phased"];
    assert_eq!(machine.describe(&PatchWish { leaves_out_phased: true, ..like }), expected);
}

#[test]
fn successor_replaces_an_obsolete_package_that_nothing_protects() {
    let mut machine = Machine::with_updates("db free skipped");
    for name in ["db", "free", "skipped"] {
        machine.updates.remove(name);
        machine.successors.insert(name.to_owned(), Pin::new(&format!("new_{name}"), "2"));
        machine.removes.push((format!("new_{name}"), name.to_owned()));
    }
    let adopted = vec![Adopted { group: "db.default".to_owned(), names: vec!["db".to_owned()] }];
    assert_eq!(
        machine.describe(&PatchWish { adopted, exclude: vec!["skip*".to_owned()], ..PatchWish::default() }),
        ["no free new_free=2", "db=new_db=2: adopted by db.default", "skipped=new_skipped=2: excluded"]
    );
}

#[test]
fn a_security_update_brings_its_dependencies() {
    let mut machine = Machine::with_updates("fix library other").needing("fix", "library");
    machine.newest("fix").urgency = Urgency::Security;
    let wish = PatchWish { is_security_only: true, ..PatchWish::default() };
    assert_eq!(machine.describe(&wish), ["fix=3 library=3", "other=3: not a security update"]);
}

#[test]
fn a_list_fixes_the_versions_of_dependencies_too() {
    let mut machine = Machine::with_updates("a b phased unlisted").needing("a", "new").needing("b", "unlisted");
    machine.newest("phased").standing = Standing::Phased;
    let expected = [
        "a=2 new=2 phased=3",
        "a=3: not in the list",
        "b=2: blocked: it needs unlisted=3, which is not in the list",
        "unlisted=3: not in the list",
    ];
    assert_eq!(machine.describe(&exactly("a=2 absent=2 b=2 new=2 phased=3")), expected);
}

#[test]
fn suspect_version_is_not_installed_as_a_dependency_and_a_newer_one_is() {
    let machine = Machine::with_updates("bad fixed plugin user").needing("user", "bad").needing("plugin", "new");
    let suspects = vec![Pin::new("bad", "3"), Pin::new("fixed", "2"), Pin::new("new", "3")];
    let expected = [
        "fixed=3",
        "bad=3: suspect",
        "plugin=3: blocked: it needs new=3, which is suspect",
        "user=3: blocked: it needs bad=3, which is suspect",
    ];
    for wish in [PatchWish::default(), exactly("bad=3 fixed=3 new=3 plugin=3 user=3")] {
        assert_eq!(machine.describe(&PatchWish { suspects: suspects.clone(), ..wish }), expected);
    }
}

#[test]
fn update_of_a_dead_source_gives_way_to_that_of_a_live_one() {
    let cut_off = [Pin::new("both", "3"), Pin::new("dead", "2"), Pin::new("dead", "3")].into();
    let machine = Machine { cut_off, ..Machine::with_updates("both dead live") };
    let expected = ["both=2 live=3", "both=3: affected by a dead source", "dead=3: affected by a dead source"];
    assert_eq!(machine.describe(&PatchWish::default()), expected);
}

#[test]
fn machine_that_had_no_plan_takes_the_listed_versions_and_the_newest_others() {
    let wish = PatchWish { takes_unlisted: true, ..exactly("listed=2") };
    assert_eq!(Machine::with_updates("listed own").describe(&wish), ["listed=2 own=3", "listed=3: not in the list"]);
}

#[test]
fn a_list_downgrades_nothing() {
    assert_eq!(Machine::with_updates("a").describe(&exactly("a=0")), ["", "a=3: not in the list"]);
}

#[test]
fn a_withdrawn_version_is_an_error_unless_it_is_excluded() {
    let machine = Machine::with_updates("a b").needing("b", "new");
    for (list, named) in [("a=2.5", "a=2.5"), ("b=2 new=2.5", "new=2.5")] {
        assert!(machine.select(&exactly(list)).unwrap_err().to_string().contains(named));
    }
    assert_eq!(machine.describe(&PatchWish { exclude: vec!["a".to_owned()], ..exactly("a=2.5") })[0], "");
}

#[test]
fn a_version_from_a_source_of_other_machines_is_left_out() {
    let mut machine = Machine::with_updates("behind current fine");
    machine.updates.remove("current");
    let expected = ["fine=3", "behind=4: not offered", "current=4: not offered"];
    assert_eq!(machine.describe(&exactly("behind=4 current=4 fine=3")), expected);
}

#[test]
fn a_bad_pattern_is_an_error() {
    let wish = PatchWish { exclude: vec!["lib[".to_owned()], ..PatchWish::default() };
    assert!(Machine::with_updates("a").select(&wish).unwrap_err().to_string().starts_with("lib[ is no pattern"));
}

proptest! {
    #[test]
    fn exactly_the_updates_that_need_no_excluded_package_are_taken(
        needs in prop::collection::vec(("[a-h]", "[a-h]"), 0..8),
        exclude in prop::collection::vec("[a-h]", 0..3),
    ) {
        let machine = Machine { needs, ..Machine::with_updates("a b c d e f g h") };
        let selection = machine.select(&PatchWish { exclude: exclude.clone(), ..PatchWish::default() }).unwrap();
        for name in machine.updates.keys() {
            let is_free = machine.solve(&[Pin::new(name, "3")]).unwrap().iter().all(|it| !exclude.contains(&it.name));
            prop_assert_eq!(selection.changes.iter().any(|change| change.name == *name), is_free);
            prop_assert_eq!(selection.left_out.iter().any(|left| left.name == *name), !is_free);
        }
    }
}
