use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use super::record::WITH_ALL;
use super::state::{Tree, differing_paths};
use super::*;

/// A root folder, and the record of one update in it. Scripts run in that folder.
struct Machine {
    folder: tempfile::TempDir,
    disk: Disk,
    before: Tree,
}

const PROGRAMS: [&str; 3] = ["/usr/bin/app", "/usr/share/app", "/var/lib/app"];

impl Machine {
    fn updated(set_up: &str, update: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("root")).unwrap();
        let disk = Disk::open(&folder.path().join("root"), folder.path().join("files")).unwrap();
        let mut machine = Self { folder, disk, before: Tree::new() };
        machine.run(&format!("mkdir -p etc usr/bin usr/share var/lib; {set_up}"));
        let mut record = machine.disk.begin_record(1, &PROGRAMS.map(str::to_owned)).unwrap();
        machine.before = record.before.clone();
        machine.run(update);
        record.end_run(&machine.disk.states_of(&record).unwrap()).unwrap();
        machine
    }

    fn run(&self, script: &str) -> String {
        let ended = Command::new("sh").args(["-ec", script]).current_dir(self.folder.path().join("root")).output();
        let ended = ended.unwrap();
        assert!(ended.status.success(), "{script}: {}", String::from_utf8_lossy(&ended.stderr));
        String::from_utf8(ended.stdout).unwrap()
    }

    fn begin(&self, going: &Claim, staying: &Claim) -> Undo<'_> {
        let records = Vec::from_iter(self.disk.load_record(1).unwrap());
        let overwritten = self.folder.path().join("overwritten");
        let mut undo = Undo::begin(&self.disk, records, "r1".to_owned(), going.clone(), overwritten).unwrap();
        undo.restore_early(&[], staying).unwrap();
        undo
    }

    /// Returns the differences that the rollback names.
    fn roll_back(&self, going: &Claim, staying: &Claim, downgrade: &str) -> Vec<String> {
        let undo = self.begin(going, staying);
        self.run(downgrade);
        undo.finish((&["app".to_owned()], Claim::default()), (&[], staying)).unwrap()
    }

    fn changed_paths(&self) -> Vec<String> {
        let now = self.disk.scan(self.before.keys(), &Tree::new(), WITH_ALL).unwrap();
        differing_paths(&self.before, &now).into_iter().cloned().collect()
    }
}

fn claim(owned: &str, scripts: &str) -> Claim {
    Claim::new(owned.split_whitespace().map(str::to_owned).collect(), scripts)
}

#[test]
fn moved_file_returns_to_its_private_folder_and_the_new_one_is_kept() {
    let machine = Machine::updated(
        "mkdir -m 750 etc/app; echo secret >etc/app/db.conf",
        "mv etc/app/db.conf etc/app.conf; rmdir etc/app; echo shipped >etc/app.conf.dpkg-dist",
    );
    let going = claim("/etc/app.conf", "mv_conffile /etc/app/db.conf /etc/app.conf");
    assert_eq!(machine.roll_back(&going, &Claim::default(), "test -e etc/app/db.conf"), [""; 0]);
    assert_eq!(machine.changed_paths(), [""; 0]);
    assert_eq!(machine.run("cat ../overwritten/etc%2Fapp.conf"), "secret\n");
}

#[test]
fn links_and_folders_get_their_types_and_modes_back() {
    let machine = Machine::updated(
        "ln -s other etc/app; ln -s common usr/share/app; echo 1 >usr/bin/app; chmod 4750 usr/bin/app",
        "rm etc/app usr/share/app; mkdir etc/app usr/share/app; touch etc/app/new usr/share/app/new; echo 22 >usr/bin/app",
    );
    let going = claim("/etc/app /etc/app/new /usr/share/app /usr/bin/app", "");
    let downgrade = "rm usr/share/app/new usr/bin/app; echo 1 >usr/bin/app";
    assert_eq!(machine.roll_back(&going, &Claim::default(), downgrade), [""; 0]);
    assert_eq!(machine.changed_paths(), [""; 0]);
}

#[test]
fn later_edit_accounts_data_and_unclaimed_files_stay_and_are_named() {
    let machine = Machine::updated(
        "for file in app.conf passwd stray own; do echo 1 >etc/$file; done; ln -s old var/lib/app; echo patched >usr/bin/app",
        "for file in app.conf passwd passwd- stray; do echo 2 >etc/$file; done; rm var/lib/app; mkdir var/lib/app",
    );
    machine.run("echo mine | tee etc/app.conf etc/own");
    let going = claim("/etc/app.conf /etc/own /usr/bin/app /var/lib/app", "grep app /etc/passwd");
    assert_eq!(
        machine.roll_back(&going, &Claim::default(), "echo shipped >usr/bin/app; rm etc/own"),
        [
            "/etc/app.conf was changed after the update, and stays",
            "/etc/passwd has another content",
            "/etc/stray has another content",
            "/usr/bin/app has another content",
        ]
    );
    assert_eq!(machine.run("cat etc/app.conf etc/own etc/passwd; test -d var/lib/app"), "mine\nmine\n2\n");
}

#[test]
fn edits_that_the_package_manager_overwrites_return_or_are_kept() {
    let machine = Machine::updated("echo 1 | tee etc/app.yml usr/bin/app", "echo 2 | tee etc/app.yml usr/bin/app");
    machine.run("echo mine | tee etc/app.yml usr/bin/app; touch -d '+1 minute' usr/bin/app");
    let going = claim("/etc/app.yml /usr/bin/app", "");
    let named = machine.roll_back(&going, &Claim::default(), "echo 1 | tee etc/app.yml usr/bin/app");
    assert_eq!(named[0], "/etc/app.yml was changed after the update, and stays");
    assert!(named[1].starts_with("/usr/bin/app was changed after the update, and the downgrade has replaced it"));
    assert_eq!(machine.run("cat etc/app.yml usr/bin/app ../overwritten/usr%2Fbin%2Fapp"), "mine\n1\nmine\n");
}

#[test]
fn added_folder_goes_with_its_last_file() {
    let machine = Machine::updated(":", "mkdir -p etc/app.d/on; touch etc/app.d/on/plugin");
    assert_eq!(machine.roll_back(&claim("/etc/app.d/on/plugin", ""), &Claim::default(), ":"), [""; 0]);
    assert_eq!(machine.changed_paths(), [""; 0]);
}

#[test]
fn file_of_a_package_that_stays_is_neither_restored_nor_named() {
    let machine = Machine::updated("mkdir etc/web", "touch etc/web/own.load etc/web/other.load");
    let (going, staying) = (claim("", "cp x \"/etc/web/$name.load\""), claim("/etc/web/other.load", ""));
    assert_eq!(machine.roll_back(&going, &staying, ":"), [""; 0]);
    assert_eq!(machine.changed_paths(), ["/etc/web/other.load"]);
}

#[test]
fn refused_downgrade_keeps_the_files_of_the_update() {
    let machine = Machine::updated("echo 1 >etc/old.conf", "rm etc/old.conf; echo 2 >etc/new.conf");
    let own = claim("/etc/new.conf", "rm /etc/old.conf");
    let undo = machine.begin(&own, &Claim::default());
    assert_eq!(machine.run("ls etc"), "old.conf\n");
    undo.finish((&[], Claim::default()), (&["app".to_owned()], &own)).unwrap();
    assert_eq!(machine.run("cat etc/*"), "2\n");
}

#[test]
fn resumed_rollback_takes_its_own_changes_for_no_edits() {
    let machine = Machine::updated("echo 1 >etc/app.conf", "echo 2 >etc/app.conf");
    let going = claim("/etc/app.conf", "");
    drop(machine.begin(&going, &Claim::default()));
    machine.run("echo half >etc/app.conf");
    assert_eq!(machine.roll_back(&Claim::default(), &Claim::default(), ":"), [""; 0]);
    assert_eq!(machine.changed_paths(), [""; 0]);
}

#[test]
fn link_in_place_of_a_folder_gets_no_file_written_through_it() {
    let machine = Machine::updated("mkdir etc/app usr/elsewhere; echo 1 >etc/app/conf", "rm etc/app/conf");
    machine.run("rmdir etc/app; ln -s ../usr/elsewhere etc/app");
    let differences = machine.roll_back(&claim("/etc/app/conf", ""), &Claim::default(), ":");
    assert!(differences[0].starts_with("/etc/app/conf is missing ("), "{differences:?}");
    assert_eq!(machine.run("ls usr/elsewhere"), "");
}

#[test]
fn record_is_private_and_has_no_copy_of_a_password() {
    let machine = Machine::updated("echo hash >etc/shadow; echo setting >etc/app.conf", ":");
    assert_eq!(machine.disk.folder.metadata().unwrap().permissions().mode() & 0o777, 0o700);
    assert_eq!(machine.run("cat ../files/contents/*"), "setting\n");
}

#[test]
fn record_has_what_was_changed_after_its_preparation() {
    let machine = Machine::updated("echo 1 >etc/app.conf", ":");
    machine.disk.prepare_record(&[], &[]).unwrap();
    machine.run("echo 2 >etc/app.conf");
    let record = machine.disk.begin_record(2, &[]).unwrap();
    assert_eq!(machine.disk.content_of(&record.before["/etc/app.conf"]).unwrap(), b"2\n");
    assert!(machine.disk.load_record(1).unwrap().is_none());
}
