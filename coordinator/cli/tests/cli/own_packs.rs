//! Packs in a user's folder, without a cluster.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::Value;
use tempfile::TempDir;

use crate::{code, rollcall, stderr, stdout};

const IDENT: &str = "acme/db/1.0/20260101000000";

fn pack(folder: &Path, arguments: &str) -> Output {
    rollcall().current_dir(folder).arg("pack").args(arguments.split(' ')).output().unwrap()
}

/// A folder with the new pack `db`.
fn with_new_pack() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    assert!(stdout(&pack(folder.path(), "new db")).contains("--pack ./db`"));
    folder
}

fn write_release(folder: &Path, depot: &str) -> PathBuf {
    let written = pack(folder, &format!("./db {IDENT} --depot {depot} --set port=7"));
    assert_eq!(code(&written), 0, "{}", stderr(&written));
    folder.join(depot).join(IDENT)
}

#[test]
fn release_is_renewed_without_the_folder() {
    let folder = with_new_pack();
    fs::create_dir(folder.path().join("db/sql")).unwrap();
    fs::write(folder.path().join("db/sql/health.sql"), "SELECT 1").unwrap();
    write_release(folder.path(), "depot");
    fs::remove_dir_all(folder.path().join("db")).unwrap();

    let renewed = pack(folder.path(), &format!("--renew {IDENT} --depot depot --set package=db --set version=2"));
    let release = folder.path().join("depot").join(stdout(&renewed).trim());
    let text = |file: &str| fs::read_to_string(release.join(file)).unwrap();
    assert!(text("settings.sh").contains("port=${ROLLCALL_CONFIG_PORT-'7'}"), "{}", stderr(&renewed));
    assert!(text("rollcall.toml").contains("version = \"2\""));
    assert_eq!(text("sql/health.sql"), "SELECT 1");
}

#[test]
fn pack_that_was_saved_on_windows_gives_the_same_release() {
    let folder = with_new_pack();
    let clean = write_release(folder.path(), "clean");
    let files = ["adopt.toml", "settings.sh", "rollcall-types.toml", "hooks/drain"];
    for file in files.map(|file| folder.path().join("db").join(file)) {
        fs::write(&file, format!("\u{feff}{}", fs::read_to_string(&file).unwrap().replace('\n', "\r\n"))).unwrap();
    }
    fs::write(folder.path().join("db/.DS_Store"), [0xff]).unwrap();
    let saved = write_release(folder.path(), "saved");
    for file in ["settings.sh", "hooks/drain", "pack/adopt.toml"] {
        assert_eq!(fs::read(saved.join(file)).unwrap(), fs::read(clean.join(file)).unwrap());
    }
}

#[test]
fn copy_of_a_built_in_pack_has_its_settings() {
    let packs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../node/packs");
    for name in ["etcd", "generic", "patroni", "postgresql", "redis-cluster"] {
        let [built_in, copy] = [name.to_owned(), format!("./{name}")].map(|name| {
            let output = pack(&packs, &format!("{name} -o json"));
            serde_json::from_slice::<Value>(&output.stdout).unwrap_or_else(|_| panic!("{}", stderr(&output)))
        });
        assert_eq!(copy["settings"], built_in["settings"]);
        assert_eq!(copy["name"], format!("./{name}"));
    }
}

#[test]
fn mistake_in_a_pack_is_named_with_its_file() {
    let large = "#".repeat(1 << 20);
    for (file, text, message) in [
        ("settings.sh", "# A port\nport=$(cat port)\n", "settings.sh, line 2: expected name='default'"),
        ("settings.sh", "# A port\nport=\"$PORT\"\n", "settings.sh, line 2: expected"),
        ("settings.sh", "# A port\nport=2181 start\n", "settings.sh, line 2: expected"),
        ("settings.sh", "# A port\nport=${OTHER:-2181}\n", "settings.sh, line 2: expected"),
        ("settings.sh", "# A port\nport=\"${ROLLCALL_CONFIG_PORT:-'2181'}\"\n", "settings.sh, line 2: expected"),
        ("settings.sh", "# A port\nport=~/port\n", "settings.sh, line 2: expected"),
        ("settings.sh", "port='2181'\n", "settings.sh, line 1: expected"),
        ("settings.sh", "# One\nport='1'\n# Two\nport='2'\n", "line 4: the name port is taken"),
        ("adopt.toml", "package = [\"db\"]\n", "adopt.toml:1: package: unknown"),
        ("rollcall.toml", "[service]\nuser = db\n", "rollcall.toml:2: "),
        ("adopt.toml", "packages = []\npins = []\n", "the first of the pins"),
        ("rollcall.toml", "ident = \"acme/db/1\"\n", "leave out ident"),
        ("rollcall-types.toml", "port = \"number\"\n", "rollcall-types.toml"),
        ("hooks/undrain", "exit 0\n", "hooks/undrain must begin with"),
        ("settings.sh", "# Its data\ndata='/srv'\n", "the name data is taken"),
        ("settings.sh", "# Words\n4lw='ruok'\n", "settings.sh, line 2: expected"),
        ("rollcall-types.toml", "prot = \"port\"\n", "prot is no setting"),
        ("adopt.toml", "packages = []\n\n\n[policy]\nprimary_lst = true\n", "adopt.toml:5: policy.primary_lst"),
        ("hooks/rollcall-pack.toml", "", "holds a release"),
        ("common", "", "common is reserved"),
        ("notes", &large, "300 files and 1 MiB"),
    ] {
        let folder = with_new_pack();
        fs::write(folder.path().join("db").join(file), text).unwrap();
        let refused = pack(folder.path(), "./db");
        assert!(code(&refused) == 2 && stderr(&refused).contains(message), "{message}: {}", stderr(&refused));
    }
}

#[test]
fn ordinary_forms_of_a_default_keep_their_meaning_and_can_be_set() {
    for line in [
        "port='2181'  ",
        "port=2181",
        "  port=\"2181\" # the usual one",
        "port=${ROLLCALL_CONFIG_PORT:-2181}",
        "port=\"${ROLLCALL_CONFIG_PORT:-2181}\"",
        "port=${ROLLCALL_CONFIG_PORT-\"2181\"}",
    ] {
        let folder = with_new_pack();
        fs::write(folder.path().join("db/settings.sh"), format!("# A port\n{line}\n")).unwrap();
        let release = write_release(folder.path(), "depot");
        let port_in = |pack: &Path, configured: Option<&str>| {
            let mut shell = std::process::Command::new("sh");
            shell.current_dir(pack).envs(configured.map(|port| ("ROLLCALL_CONFIG_PORT", port)));
            stdout(&shell.args(["-c", ". ./settings.sh; echo $port"]).output().unwrap())
        };
        assert_eq!(port_in(&release, None).trim(), "7", "{line}");
        for configured in [None, Some(""), Some("9")] {
            assert_eq!(
                port_in(&release.join("pack"), configured),
                port_in(&folder.path().join("db"), configured),
                "{line}"
            );
        }
    }
}

#[test]
fn private_file_is_refused() {
    let folder = with_new_pack();
    for (file, mode) in [("client.key", 0o600), ("adopt.toml", 0o644)] {
        let file = fs::File::options().create(true).append(true).open(folder.path().join("db").join(file)).unwrap();
        file.set_permissions(fs::Permissions::from_mode(mode)).unwrap();
    }
    for entry in
        ["README.md", "settings.sh", "rollcall-types.toml", "hooks"].map(|it| folder.path().join("db").join(it))
    {
        fs::set_permissions(entry, fs::Permissions::from_mode(0o755)).unwrap();
    }
    assert!(stderr(&pack(folder.path(), "./db")).contains("client.key is private"));
}

#[test]
fn user_in_a_plain_manifest_is_a_setting() {
    let folder = with_new_pack();
    fs::write(folder.path().join("db/rollcall.toml"), "[service]\nuser = \"db\"\n").unwrap();
    let written = pack(folder.path(), &format!("./db {IDENT} --depot depot --set user=other --set install_timeout=1h"));
    assert_eq!(stderr(&written), "");
    let manifest = fs::read_to_string(folder.path().join("depot").join(IDENT).join("rollcall.toml")).unwrap();
    assert!(manifest.contains("user = \"other\"") && manifest.contains("timeout = \"1h\""), "{manifest}");
}

#[test]
fn wrong_calls_say_what_to_do() {
    let folder = with_new_pack();
    for (arguments, message) in [
        ("db", "for the folder, write ./db"),
        ("./db/hooks", "it has no adopt.toml"),
        ("new db", "./db already exists"),
        ("new a\"b", "only letters, digits"),
    ] {
        let refused = pack(folder.path(), arguments);
        assert!(code(&refused) != 0 && stderr(&refused).contains(message), "{arguments}: {}", stderr(&refused));
    }
}
