//! `upgrade`, and the settings of an adopted group, against agents that the tests make up.

use std::fs;
use std::process::Output;

use rollcall_proto::v1::*;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::fake::Fake;
use crate::old_form::{OLD_FORM, unpack_old_form};
use crate::{code, rollcall, run, samples, stderr, stdout};

const RELEASE: &str = "acme/redis/1/20260101000000";

/// A group of the generic pack whose three members have version 1 of `web`, and are offered version 2.
struct Adopted {
    fake: Fake,
    folder: TempDir,
}

impl Adopted {
    /// `files` are added to its release.
    fn with_files(files: &[(&str, &str)]) -> Self {
        let adopted = Self { fake: Fake::start(), folder: tempfile::tempdir().unwrap() };
        let settings = "--set package=web --set version=1 --set check_port=80 --set drain_command=lb-s3cr3t";
        adopted.succeed(&format!("pack generic {RELEASE} --depot . {settings}"));
        adopted.running(RELEASE, files)
    }

    /// The same with a recorded release of the old form. The members have its version, and are offered version 3.
    fn of_old_form(release: &str, files: &[(&str, &str)]) -> Self {
        let adopted = Self { fake: Fake::start(), folder: tempfile::tempdir().unwrap() };
        unpack_old_form(adopted.folder.path());
        let adopted = adopted.running(release, files);
        for inventory in &mut adopted.fake.script().inventories {
            release.split('/').nth(2).unwrap().clone_into(&mut inventory.packages[0].version);
            inventory.packages[0].offered = vec!["3".to_owned()];
        }
        adopted
    }

    fn running(self, release: &str, files: &[(&str, &str)]) -> Self {
        files.iter().for_each(|(name, text)| fs::write(self.folder.path().join(release).join(name), text).unwrap());
        self.succeed(&format!("package upload {release}"));
        let members =
            ["redis-3", "redis-4", "redis-5"].map(|name| samples::member(name, release, Health::Healthy, false));
        let assignment = Assignment { adopted: vec![Adoption::default()], ..Assignment::default() };
        let package = InstalledPackage {
            name: "web".to_owned(),
            version: "1".to_owned(),
            offered: vec!["2".to_owned()],
            ..InstalledPackage::default()
        };
        let inventory =
            Inventory { platform: "debian-12/amd64".to_owned(), packages: vec![package], ..Inventory::default() };
        let mut script = self.fake.script();
        script.group = Some(Group {
            spec: samples::group().spec,
            target: release.to_owned(),
            members: members.to_vec(),
            assignment: Some(assignment),
            ..Group::default()
        });
        script.inventories = vec![inventory; 3];
        script.preview = Some(PreviewGroupResponse::default());
        script.rollout = None;
        script.store.is_listed = true;
        script.writes.clear();
        drop(script);
        self
    }

    fn new() -> Self {
        Self::with_files(&[])
    }

    fn run(&self, line: &str) -> Output {
        let mut command = rollcall();
        command.current_dir(&self.folder).args(["--endpoints", &self.fake.endpoint()]).args(line.split(' '));
        command.output().unwrap()
    }

    fn succeed(&self, line: &str) -> Output {
        let output = self.run(line);
        assert_eq!(code(&output), 0, "{line}: {}", stderr(&output));
        output
    }

    /// Starts an upgrade, and returns the folder of the release that it has uploaded.
    fn upgrade(&self, options: &str) -> std::path::PathBuf {
        self.succeed(format!("upgrade redis --yes --no-watch {options}").trim());
        let ident = self.fake.script().store.offer.ident.clone();
        self.succeed(&format!("package download {ident} uploaded --unpack"));
        self.folder.path().join("uploaded")
    }
}

fn manifest_of(release: &std::path::Path) -> Value {
    toml::from_str(&fs::read_to_string(release.join("rollcall.toml")).unwrap()).unwrap()
}

#[test]
fn upgrade_writes_a_version_for_each_platform() {
    let adopted = Adopted::new();
    let mut script = adopted.fake.script();
    script.inventories[2].platform = "debian-13/arm64".to_owned();
    script.inventories[2].packages[0].offered = vec!["3".to_owned()];
    drop(script);
    let release = adopted.upgrade("--set install_timeout=2h");
    let manifest = manifest_of(&release);
    let platforms = json!({"debian-12/amd64": "2", "debian-13/arm64": "3"});
    assert_eq!(manifest["packages"], json!([{"name": "web", "version": "3", "platforms": platforms}]));
    assert_eq!(manifest["hooks"]["install"]["timeout"], "2h");
    let script = "ROLLCALL_PLATFORM=debian-12/amd64; . ./settings.sh; echo $version $check_port $drain_command";
    let seen = std::process::Command::new("sh").current_dir(&release).args(["-c", script]).output().unwrap();
    assert_eq!(stdout(&seen), "2 80 lb-s3cr3t\n");
}

#[test]
fn release_of_the_old_form_is_upgraded_to_the_usual_form_with_its_settings() {
    for old in OLD_FORM {
        let adopted = Adopted::of_old_form(old, &[("local.sh", "weight=5\n")]);
        let release = adopted.upgrade("");
        assert_eq!(manifest_of(&release)["packages"], json!([{"name": "web", "version": "3"}]), "{old}");
        assert!(!release.join("common/apt.sh").exists(), "{old}");
        let script = ". ./settings.sh; . ./local.sh; echo $version $weight $drain_command";
        let seen = std::process::Command::new("sh").current_dir(&release).args(["-c", script]).output().unwrap();
        assert_eq!(stdout(&seen), "3 5 echo drained >>/mnt/drained\n", "{old}");
    }
}

#[test]
fn upgrade_refuses_a_release_whose_own_code_installs_packages_and_names_the_file() {
    for own_code in
        [("local.sh", "extra_packages=\"web-doc=$version\"\n"), ("modules.sh", "install_packages web-module=1\n")]
    {
        let of_old_form = OLD_FORM.map(|old| Adopted::of_old_form(old, &[own_code]));
        for adopted in of_old_form.into_iter().chain([Adopted::with_files(&[own_code])]) {
            for line in ["upgrade redis --dry-run", "upgrade redis --yes"] {
                let output = adopted.run(line);
                let refusal = format!("{} chooses or installs packages itself", own_code.0);
                assert!(code(&output) == 1 && stderr(&output).contains(&refusal), "{line}: {}", stderr(&output));
            }
            assert_eq!(adopted.fake.script().writes, []);
        }
    }
}

#[test]
fn members_plans_are_shown_once_each_and_a_refusal_starts_nothing() {
    let adopted = Adopted::new();
    let change =
        |name: &str, from: &str| PackageChange { name: name.to_owned(), from: from.to_owned(), to: "2".to_owned() };
    let plain = PackagePlan { changes: vec![change("web", "1")], ..PackagePlan::default() };
    let wide = PackagePlan {
        changes: vec![change("web", "1"), change("libweb", "")],
        more_changes: 4,
        restarted_units: vec!["db.service".to_owned()],
        affected_groups: vec!["db.default".to_owned(), "twin.default".to_owned()],
        moved_groups: vec!["twin.default".to_owned()],
        stale_units: vec!["cron.service".to_owned()],
        held: Vec::new(),
    };
    for (inventory, plan) in adopted.fake.script().inventories.iter_mut().zip([plain.clone(), wide, plain]) {
        inventory.plan = Some(plan);
    }
    let shown = stdout(&adopted.succeed("upgrade redis --dry-run"));
    let expected = "\
on        redis-3 redis-5
packages  web 1 → 2

on             redis-4
packages       web 1 → 2
               libweb 2 (new)
               and 4 more
also restarts  db.service
also affects   db.default, twin.default
also moves     twin.default
on old files   cron.service

dry run: redis.default would be rolled to web 2
";
    assert!(shown.ends_with(expected), "{shown}");
    let asked = adopted.fake.script().queries.last().unwrap().plan.clone().unwrap();
    assert_eq!(
        asked.pins,
        [PackagePin { names: vec!["web".to_owned()], version: "2".to_owned(), ..Default::default() }]
    );
    let document: Value = serde_json::from_slice(&adopted.succeed("upgrade redis --dry-run -o json").stdout).unwrap();
    assert_eq!(document["package_plans"][1]["changes"][1], json!({"name": "libweb", "from": null, "to": "2"}));

    adopted.fake.script().inventories[1].plan_problem = "twin.default pins web 3".to_owned();
    let refused = adopted.run("upgrade redis --yes");
    assert!(
        code(&refused) == 1 && stderr(&refused).contains("redis-4: twin.default pins web 3"),
        "{}",
        stderr(&refused)
    );
    assert_eq!(adopted.fake.script().writes.len(), 0);
}

#[test]
fn groups_that_go_back_together_outlast_a_refused_prefetch() {
    let adopted = Adopted::new();
    let mut blocked = samples::waiting_rollout(RolloutStatus::Running, "prefetch_failed", "twin.default pins web 3");
    blocked.waiting_on.as_mut().unwrap().blocked = true;
    let watch = || vec![Ok(blocked.clone()), Ok(samples::succeeded_rollout())];
    adopted.fake.script().watches = [watch(), watch()].into();
    adopted.succeed("upgrade redis twin --to 2 --yes");
    let script = adopted.fake.script();
    let plans =
        script.queries.iter().filter_map(|query| Some((query.group.as_str(), query.plan.clone()?.groups_going_back)));
    // Each group first asks for the plans that show the hops of other groups.
    let expected = [
        ("redis.default", vec![]),
        ("redis.default", vec!["twin.default".to_owned()]),
        ("twin.default", vec![]),
        ("twin.default", vec!["redis.default".to_owned()]),
    ];
    assert_eq!(plans.collect::<Vec<_>>(), expected);
    assert_eq!((script.writes.len(), script.watches.len()), (2, 0));

    let alone = Adopted::new();
    alone.fake.script().watches = [watch()].into();
    let output = alone.run("upgrade redis --to 2 --yes");
    assert!(code(&output) == 1 && stderr(&output).contains("is blocked by"), "{}", stderr(&output));
}

#[test]
fn stale_units_and_phased_versions_are_named_in_a_group_that_is_up_to_date() {
    let adopted = Adopted::new();
    for inventory in &mut adopted.fake.script().inventories {
        inventory.packages[0].phased = inventory.packages[0].offered.remove(0);
        inventory.stale_units = vec!["cron.service".to_owned()];
    }
    let output = adopted.succeed("upgrade redis");
    assert!(stdout(&output).ends_with("redis.default is up to date: web 1\n"));
    for note in ["redis-5: web 2 is a phased update", "redis-3, redis-4, redis-5: cron.service"] {
        assert!(stderr(&output).contains(note), "{}", stderr(&output));
    }
}

#[test]
fn commands_are_shown_only_to_those_who_may_download() {
    let adopted = Adopted::new();
    let settings = || {
        let group: Value = serde_json::from_slice(&adopted.succeed("group get redis -o json").stdout).unwrap();
        ["check_port", "drain_command"].map(|key| group["settings"]["values"].get(key).cloned())
    };
    assert_eq!(settings(), [Some(json!("80")), Some(json!("lb-s3cr3t"))]);
    adopted.fake.script().store.refuses_downloads = true;
    assert_eq!(settings(), [Some(json!("80")), Some(Value::Null)]);
    assert!(!format!("{:?}", adopted.fake.script().store.offer.settings).contains("s3cr3t"));
    let table = stdout(&run(&adopted.fake.endpoint(), "group get redis"));
    assert!(table.contains("drain_command (only for those who may download the release)"), "{table}");
}

#[test]
fn new_key_that_the_pack_does_not_read_is_refused_unless_the_release_has_own_code() {
    let apply = |adopted: &Adopted| {
        let file = "[group]\nname = \"redis.default\"\n[config]\nmaxmemory = \"1gb\"\n";
        fs::write(adopted.folder.path().join("group.toml"), file).unwrap();
        adopted.run("group apply -f group.toml")
    };
    let plain = Adopted::new();
    let refused = apply(&plain);
    assert!(
        code(&refused) == 1 && stderr(&refused).contains("generic does not read maxmemory"),
        "{}",
        stderr(&refused)
    );
    assert_eq!(plain.fake.script().writes.len(), 0);
    plain.fake.script().group.as_mut().unwrap().spec.as_mut().unwrap().config = Some("maxmemory = \"2gb\"".to_owned());
    assert_eq!(code(&apply(&plain)), 0, "the key is not new");
    assert_eq!(code(&apply(&Adopted::with_files(&[("local.sh", ":\n")]))), 0);
}
