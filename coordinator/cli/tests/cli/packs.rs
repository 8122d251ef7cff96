//! `rollcall pack`, in an empty folder and without a cluster.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use serde_json::{Value, json};

use crate::old_form::{OLD_FORM, unpack_old_form};
use crate::{code, rollcall, stderr, stdout};

const IDENT: &str = "acme/db/1.0/20260101000000";

fn pack(folder: &Path, name: &str, ident: &str, settings: &[&str]) -> Output {
    let settings = settings.iter().flat_map(|setting| ["--set", setting]);
    rollcall().current_dir(folder).args(["pack", name, ident, "--depot", "."]).args(settings).output().unwrap()
}

/// The value that a hook sees.
fn value_of(release: &Path, key: &str) -> String {
    let script = format!("set -u; . ./settings.sh; printf %s \"${key}\"");
    let output = Command::new("sh").current_dir(release).args(["-c", &script]).output().unwrap();
    assert_eq!(stderr(&output), "");
    stdout(&output)
}

#[test]
fn every_listed_pack_is_written_with_its_listed_defaults() {
    let list: Value = serde_json::from_slice(&rollcall().args(["pack", "-o", "json"]).unwrap().stdout).unwrap();
    let packs = list["items"].as_array().unwrap();
    let names: Vec<_> = packs.iter().map(|pack| pack["name"].as_str().unwrap()).collect();
    let mut with_revisions: Vec<_> = rollcall_ident::pack_revisions().skip(1).map(|(name, _)| name).collect();
    with_revisions.sort_unstable();
    assert_eq!(names, with_revisions);
    for (name, listed) in names.iter().zip(packs) {
        let depot = tempfile::tempdir().unwrap();
        let ident = stdout(&pack(depot.path(), name, "acme/db/1.0", &[]));
        let release = depot.path().join(ident.trim());
        let manifest: toml::Table = fs::read_to_string(release.join("rollcall.toml")).unwrap().parse().unwrap();
        assert_eq!(manifest["ident"].as_str(), Some(ident.trim()));
        assert!(!release.join("adopt.toml").exists());
        for path in ["", "hooks/health-check"] {
            assert_eq!(fs::metadata(release.join(path)).unwrap().permissions().mode() & 0o777, 0o755);
        }
        for setting in listed["settings"].as_array().unwrap() {
            let key = setting["key"].as_str().unwrap();
            let default = format!("{key}={}", setting["default"].as_str().unwrap());
            let again = pack(depot.path(), name, ident.trim(), &[&default]);
            assert_eq!(code(&again), 0, "{name} has no type for {default}: {}", stderr(&again));
            let hook =
                [("install_timeout", "install"), ("check_timeout", "health-check")].into_iter().find(|it| it.0 == key);
            let timeout = hook.and_then(|(_, hook)| manifest["hooks"][hook].get("timeout"));
            match manifest.get("service").and_then(|service| service.get(key)).or(timeout) {
                Some(value) => assert_eq!(setting["default"].as_str(), value.as_str()),
                None => assert_eq!(setting["default"], value_of(&release, key)),
            }
        }
    }
}

#[test]
fn values_reach_the_hooks_as_text() {
    let depot = tempfile::tempdir().unwrap();
    let text = r#"it's "$(false)" `false` } \ é"#;
    let settings = [&format!("options={text}"), "options=  second\r\n", " Allow-Downgrade = TRUE", "user="];
    let output = pack(depot.path(), "Redis-Cluster", IDENT, &settings);
    assert_eq!(stdout(&output).trim(), IDENT, "{}", stderr(&output));
    let release = depot.path().join(IDENT);
    assert_eq!(value_of(&release, "options"), format!("{text}\n  second"));
    assert_eq!(value_of(&release, "allow_downgrade"), "true");
    let manifest: toml::Table = fs::read_to_string(release.join("rollcall.toml")).unwrap().parse().unwrap();
    assert_eq!(manifest["service"].get("user"), None);
}

#[test]
fn bad_input_is_named_and_writes_nothing() {
    let depot = tempfile::tempdir().unwrap();
    for (name, ident, settings, cause) in [
        ("valkey", IDENT, &[][..], "redis-cluster"),
        ("etcd", "acme/../1", &[], "origin/name/version"),
        ("etcd", "acme/db/5:7.0", &[], "--set version="),
        ("etcd", IDENT, &["s3cr3t"], "KEY=VALUE"),
        ("etcd", IDENT, &["password=s3cr3t"], "password_file"),
        ("etcd", IDENT, &["password_file=s3cr3t"], "absolute path"),
        ("etcd", IDENT, &["version=1", "version=2"], "set twice"),
        ("etcd", IDENT, &["stop_timeout=soon"], "duration"),
        ("postgresql", IDENT, &["port=65536"], "port number"),
        ("patroni", IDENT, &["max_lag_bytes=1MB"], "whole number"),
        ("redis-cluster", IDENT, &["host=--s3cr3t"], "host name"),
        ("etcd", IDENT, &["version=$(s3cr3t)"], "a version"),
        ("generic", IDENT, &["check_port=http"], "port number"),
        ("etcd", IDENT, &["install_timeout=long"], "duration"),
        ("etcd", IDENT, &["install_timeout=0s"], "above zero"),
        ("etcd", IDENT, &["extra_packages=etcd-client"], "NAME=VERSION"),
        ("generic", IDENT, &["version=1"], "needs the setting package"),
    ] {
        let output = pack(depot.path(), name, ident, settings);
        let message = stderr(&output);
        assert!(code(&output) == 2 && message.contains(cause) && !message.contains("s3cr3t"), "{cause}: {message}");
    }
    assert_eq!(fs::read_dir(depot.path()).unwrap().count(), 0);
}

#[test]
fn release_can_be_written_again_but_not_changed() {
    let depot = tempfile::tempdir().unwrap();
    let codes = ["version=1", "version=1", "version=2"].map(|set| code(&pack(depot.path(), "etcd", IDENT, &[set])));
    assert_eq!(codes, [0, 0, 1]);
    assert_eq!(value_of(&depot.path().join(IDENT), "version"), "1");
}

fn renew(depot: &Path, ident: &str) -> Output {
    rollcall().current_dir(depot).args(["pack", "--renew", ident, "--depot", "."]).output().unwrap()
}

#[test]
fn renewed_release_has_todays_hooks_and_keeps_what_its_author_chose() {
    let depot = tempfile::tempdir().unwrap();
    let options = "save 1 1\n# it's a comment\nport=7";
    pack(depot.path(), "redis-cluster", IDENT, &[&format!("options={options}"), "version=5:7.0.15-1", "user="]);
    pack(depot.path(), "redis-cluster", "acme/db/1.0/20260101000001", &[]);
    let old = depot.path().join(IDENT);
    let drain = fs::read_to_string(old.join("hooks/drain")).unwrap();
    // The packs of version 0.2 have no revision, no `accept` and no file of typed settings.
    fs::remove_file(old.join("rollcall-pack.toml")).unwrap();
    let settings = fs::read_to_string(old.join("settings.sh")).unwrap().replace("\naccept=", "\n# accept=");
    fs::write(old.join("settings.sh"), (settings + "own=\"a\n#b\" # it's mine").replace('\n', "\r\n")).unwrap();
    fs::remove_file(old.join("common/revision")).unwrap();
    fs::write(old.join("hooks/drain"), "#!/bin/sh\n").unwrap();
    fs::create_dir(old.join("bin")).unwrap();
    fs::copy(old.join("hooks/drain"), old.join("bin/redis-server")).unwrap();
    std::os::unix::fs::symlink("redis-server", old.join("bin/redis-check-rdb")).unwrap();

    let output = renew(depot.path(), IDENT);
    let ident = stdout(&output).trim().to_owned();
    assert_eq!(ident, "acme/db/1.0/20260101000002", "{}", stderr(&output));
    assert_eq!(stdout(&renew(depot.path(), IDENT)).trim(), ident);
    let new = depot.path().join(&ident);
    let read = |release: &Path, file: &str| fs::read_to_string(release.join(file)).unwrap();
    assert_eq!(read(&new, "hooks/drain"), drain);
    assert_eq!(read(&new, "common/revision").trim(), rollcall_ident::pack_revision("redis-cluster").to_string());
    assert_eq!(read(&new, "rollcall.toml"), read(&old, "rollcall.toml").replace(IDENT, &ident));
    let values = ["options", "version", "port", "accept", "own"].map(|key| value_of(&new, key));
    assert_eq!(values, [options, "5:7.0.15-1", "", "", "a\n#b"]);
    assert_eq!(fs::metadata(new.join("bin/redis-server")).unwrap().permissions().mode() & 0o777, 0o755);
    assert_eq!(fs::read_link(new.join("bin/redis-check-rdb")).unwrap(), Path::new("redis-server"));
}

#[test]
fn renewal_names_an_old_value_of_the_wrong_type_and_takes_a_new_one() {
    let depot = tempfile::tempdir().unwrap();
    pack(depot.path(), "postgresql", IDENT, &["data_dir=/db", "port=5"]);
    let file = depot.path().join(IDENT).join("settings.sh");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("'/db'", "'db'")).unwrap();
    assert!(stderr(&renew(depot.path(), IDENT)).contains("data_dir must now be an absolute path"));
    let words = ["pack", "--renew", IDENT, "--depot", ".", "--set", "data_dir=/srv/db"];
    let output = rollcall().current_dir(depot.path()).args(words).output().unwrap();
    let new = depot.path().join(stdout(&output).trim());
    assert_eq!(["data_dir", "port"].map(|key| value_of(&new, key)), ["/srv/db", "5"]);
}

fn toml_of(release: &Path, file: &str) -> Value {
    toml::from_str(&fs::read_to_string(release.join(file)).unwrap()).unwrap()
}

#[test]
fn manifest_pins_what_the_hooks_pin() {
    let redis = json!(["redis-server", "valkey-server", "redis", "valkey"]);
    let postgresql = json!(["postgresql-15", "postgresql15-server"]);
    for (name, settings, packages) in [
        ("etcd", &[][..], Value::Null),
        ("redis-cluster", &["version=5:7.0-1"], json!([{"name": redis, "version": "5:7.0-1"}])),
        (
            "etcd",
            &["version=3", "package=own", "extra_packages=client=4"],
            json!([{"name": "own", "version": "3"}, {"name": "client", "version": "4"}]),
        ),
        (
            "patroni",
            &["version=3", "postgresql_version=1:15.2-1"],
            json!([{"name": "patroni", "version": "3"}, {"name": postgresql, "version": "1:15.2-1"}]),
        ),
    ] {
        let depot = tempfile::tempdir().unwrap();
        pack(depot.path(), name, IDENT, settings);
        assert_eq!(toml_of(&depot.path().join(IDENT), "rollcall.toml")["packages"], packages, "{settings:?}");
    }
}

#[test]
fn typed_settings_outlive_the_readme_and_decide_in_a_renewal() {
    let depot = tempfile::tempdir().unwrap();
    pack(depot.path(), "postgresql", IDENT, &["port=5", "check_process=false"]);
    let old = depot.path().join(IDENT);
    let stored = toml_of(&old, "rollcall-pack.toml");
    assert_eq!([&stored["settings"]["port"], &stored["settings"]["check_process"]], [&json!(5), &json!(false)]);
    fs::write(old.join("README.md"), "# Our database\n").unwrap();
    let file = old.join("rollcall-pack.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("port = 5", "port = 6")).unwrap();
    let new = depot.path().join(stdout(&renew(depot.path(), IDENT)).trim());
    assert_eq!(["port", "check_process"].map(|key| value_of(&new, key)), ["6", "false"]);
}

#[test]
fn hooks_refuse_an_edited_version_until_a_renewal_takes_it() {
    let depot = tempfile::tempdir().unwrap();
    pack(depot.path(), "generic", IDENT, &["package=web", "version=1", "extra_packages=mod=1"]);
    let install = |release: &Path, packages: &str| {
        let mut hook = Command::new(release.join("hooks/install"));
        hook.env("ROLLCALL_PKG_PATH", release)
            .env("ROLLCALL_DATA_DIR", depot.path())
            .env("ROLLCALL_UNIT", "web.service");
        let output = hook.env("ROLLCALL_PACKAGES", packages).output().unwrap();
        (code(&output), stdout(&output))
    };
    let old = depot.path().join(IDENT);
    assert_eq!(install(&old, "mod=1 web=1"), (0, String::new()));
    let script = old.join("settings.sh");
    fs::write(&script, fs::read_to_string(&script).unwrap().replace("version='1'", "version='2'")).unwrap();
    let (exit, cause) = install(&old, "web=1 mod=1");
    assert!(exit == 1 && cause.contains("pins web=2 mod=1, but the manifest pins web=1 mod=1"), "{cause}");
    let new = depot.path().join(stdout(&renew(depot.path(), IDENT)).trim());
    assert_eq!(toml_of(&new, "rollcall.toml")["packages"][0]["version"], "2");
    assert_eq!(install(&new, "web=2 mod=1").0, 0);
}

#[test]
fn rabbitmq_3_12_is_refused_after_an_early_3_11() {
    for (installed, accept, is_refused) in [
        ("3.11.9-1", "accept=", true),
        ("3.11.17-1", "accept=", true),
        ("3.11.17-1", "accept=early-version", false),
        ("3.11.18-1", "accept=", false),
    ] {
        let depot = tempfile::tempdir().unwrap();
        pack(depot.path(), "rabbitmq", IDENT, &["version=3.12.13-1", accept]);
        let release = depot.path().join(IDENT);
        let mut check = Command::new("sh");
        check.arg(release.join("inspect.sh")).arg(installed).env("HOME", depot.path());
        let output = check.env("ROLLCALL_PKG_PATH", &release).env("ROLLCALL_DATA_DIR", depot.path()).output().unwrap();
        assert_eq!(code(&output) != 0, is_refused, "{installed}: {}", stdout(&output));
        assert!(!is_refused || stdout(&output).contains("early-version"), "{}", stdout(&output));
    }
}

#[test]
fn renewal_drops_the_package_code_of_the_old_form_and_refuses_an_added_file_that_uses_it() {
    for old in OLD_FORM {
        for (local, refused_code) in [
            ("echo version=$version\n# install_packages\n", None),
            ("write_file() { cat >\"$1\"; }\necho | write_file note\n", None),
            ("echo | write_file note\n", Some("write_file")),
            ("install_packages a=1\n", Some("install_packages")),
        ] {
            let depot = tempfile::tempdir().unwrap();
            unpack_old_form(depot.path());
            fs::write(depot.path().join(old).join("local.sh"), local).unwrap();
            let output = renew(depot.path(), old);
            if let Some(word) = refused_code {
                let refusal = format!("local.sh chooses or installs packages itself, with `{word}`");
                assert!(code(&output) == 1 && stderr(&output).contains(&refusal), "{}", stderr(&output));
                continue;
            }
            assert_eq!(code(&output), 0, "{}", stderr(&output));
            let new = depot.path().join(stdout(&output).trim());
            assert_eq!(toml_of(&new, "rollcall.toml")["packages"][0]["name"], "web");
            assert_eq!(fs::read_to_string(new.join("local.sh")).unwrap(), local);
            for entry in fs::read_dir(new.join("common")).unwrap() {
                let name = entry.unwrap().file_name().into_string().unwrap();
                assert!(!name.starts_with("apt") && !name.starts_with("dnf"), "{old} has passed on {name}");
            }
        }
    }
}

#[test]
fn renewal_changes_a_manifest_in_any_spelling() {
    for tables in [
        "",
        "[hooks.install] # slow\nretries = 2\n",
        "[hooks.install]\nretries = 2\n",
        "hooks.install.timeout = '1m'\n",
    ] {
        let depot = tempfile::tempdir().unwrap();
        pack(depot.path(), "generic", IDENT, &[]);
        let manifest = format!("ident = '{IDENT}'\npackages = [{{ name = 'a', version = '1' }}]\n{tables}");
        fs::write(depot.path().join(IDENT).join("rollcall.toml"), manifest).unwrap();
        let words = ["pack", "--renew", IDENT, "--depot", ".", "--set", "install_timeout=2h"];
        let output = rollcall().current_dir(depot.path()).args(words).output().unwrap();
        let manifest = toml_of(&depot.path().join(stdout(&output).trim()), "rollcall.toml");
        assert_eq!(manifest["hooks"]["install"]["timeout"], "2h", "{tables}");
        assert_eq!(manifest["hooks"]["install"]["retries"] == 2, tables.contains("retries"));
        assert!(manifest["packages"].is_null());
    }
}

#[test]
fn password_in_a_command_is_not_among_the_arguments_of_its_shell() {
    let depot = tempfile::tempdir().unwrap();
    pack(depot.path(), "generic", IDENT, &["drain_command=PGPASSWORD=sesame cat /proc/$$/cmdline; exit 75"]);
    let release = depot.path().join(IDENT);
    let mut hook = Command::new(release.join("hooks/drain"));
    let output = hook.env("ROLLCALL_PKG_PATH", &release).env("ROLLCALL_DATA_DIR", depot.path()).output().unwrap();
    let arguments = stdout(&output);
    assert!(code(&output) == 75 && arguments.starts_with("sh") && !arguments.contains("sesame"), "{arguments}");
}

#[test]
fn command_ends_when_it_exits_although_its_child_keeps_the_output_open() {
    let depot = tempfile::tempdir().unwrap();
    // The child ends when the test closes its input.
    pack(depot.path(), "generic", IDENT, &["drain_command=cat <&3 & echo busy >&2; exit 75"]);
    let release = depot.path().join(IDENT);
    let mut hook = Command::new("timeout");
    hook.args(["60", "sh", "-c", "exec hooks/drain 3<&0"]).current_dir(&release);
    hook.env("ROLLCALL_PKG_PATH", &release).env("ROLLCALL_DATA_DIR", depot.path());
    let mut hook = hook.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let _input = hook.stdin.take();
    let output = hook.wait_with_output().unwrap();
    assert_eq!((code(&output), stdout(&output)), (75, "busy\ndrain_command exited with 75: busy\n".to_owned()));
}

#[test]
fn renewal_names_a_release_that_is_missing_or_not_from_a_pack() {
    let depot = tempfile::tempdir().unwrap();
    assert!(stderr(&renew(depot.path(), IDENT)).contains("unpack the release's archive"));
    fs::create_dir_all(depot.path().join(IDENT)).unwrap();
    assert!(stderr(&renew(depot.path(), IDENT)).contains("was not made from a pack"));
}

#[test]
fn others_can_read_a_new_release_whatever_the_umask_is() {
    let folder = tempfile::tempdir().unwrap();
    let script = format!("umask 077 && exec \"$0\" pack etcd {IDENT} --depot .");
    let mut command = Command::new("sh");
    command.args(["-c", &script]).arg(rollcall().get_program()).current_dir(folder.path());
    assert_eq!(code(&command.output().unwrap()), 0);
    let hooks = folder.path().join(IDENT).join("hooks");
    for path in hooks.ancestors().take_while(|path| *path != folder.path()) {
        assert_eq!(fs::metadata(path).unwrap().permissions().mode() & 0o777, 0o755, "{}", path.display());
    }
}
