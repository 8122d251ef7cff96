//! `rollcall package init`: what it writes, what the hooks then do, and what it refuses.

use std::fs::{self, Permissions};
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::{Command, Output};

use tempfile::TempDir;

use crate::{code, rollcall, stderr, stdout};

/// The folder `My Shop/build`, with a program that prints its arguments.
struct Build {
    folder: PathBuf,
    _parent: TempDir,
}

impl Build {
    fn new() -> Self {
        let parent = tempfile::tempdir().unwrap();
        let build = Self { folder: parent.path().join("My Shop/build"), _parent: parent };
        fs::create_dir_all(&build.folder).unwrap();
        build.add("server", 0o755);
        build
    }

    fn add(&self, name: &str, mode: u32) {
        fs::write(self.folder.join(name), "#!/bin/sh\necho \"$MODE\" \"$@\"\n").unwrap();
        fs::set_permissions(self.folder.join(name), Permissions::from_mode(mode)).unwrap();
    }

    fn init(&self, options: &[&str]) -> Output {
        rollcall().current_dir(&self.folder).args(["package", "init"]).args(options).output().unwrap()
    }

    fn with(options: &[&str]) -> Self {
        let build = Self::new();
        let output = build.init(options);
        assert_eq!(code(&output), 0, "{}", stderr(&output));
        build
    }

    fn hook(&self, name: &str, pid: &str) -> Output {
        let mut hook = Command::new(self.folder.join("hooks").join(name));
        hook.env("ROLLCALL_PKG_PATH", &self.folder).env("ROLLCALL_PID", pid).output().unwrap()
    }

    fn health(&self) -> i32 {
        code(&self.hook("health-check", ""))
    }
}

#[test]
fn only_program_becomes_the_service_and_no_file_is_ever_changed() {
    let build = Build::new();
    let expected = ". is local/my-shop/0.1.0: wrote rollcall.toml, hooks/run, hooks/health-check\n\
                    next: rollcall deploy my-shop . --nodes PATTERN\n";
    assert_eq!(stdout(&build.init(&[])), expected);
    assert_eq!(stdout(&build.hook("run", "")), "\n");
    assert_eq!((code(&build.hook("health-check", &std::process::id().to_string())), build.health()), (0, 2));

    fs::write(build.folder.join("hooks/run"), "#!/bin/sh\necho mine\n").unwrap();
    assert!(stdout(&build.init(&[])).contains("nothing to write"));
    fs::remove_file(build.folder.join("rollcall.toml")).unwrap();
    let output = build.init(&["--run", "./server"]);
    assert!(code(&output) == 2 && stderr(&output).contains("hooks/run is there already"));
    assert!(!build.folder.join("rollcall.toml").exists());
    assert_eq!(stdout(&build.hook("run", "")), "mine\n");
}

#[test]
fn command_keeps_its_quotes_and_variables() {
    for (command, printed) in [("server 'a  b; c'", " a  b; c\n"), ("MODE=fast ./server \"it's\"", "fast it's\n")] {
        assert_eq!(stdout(&Build::with(&["--run", command]).hook("run", "")), printed);
    }
}

#[test]
fn checks_tell_a_healthy_service_from_an_unhealthy_one() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = listener.local_addr().unwrap();
    let by_url = Build::with(&["--check", &format!("HTTP://{address}/health?a=1&b=2")]);
    let by_bare_url = Build::with(&["--check", &format!("{address}/health?a=1&b=2")]);
    for (by_url, status, expected) in
        [(&by_url, "200 OK", 0), (&by_url, "503 Service Unavailable", 2), (&by_bare_url, "200 OK", 0)]
    {
        std::thread::scope(|scope| {
            scope.spawn(|| {
                let (mut connection, _) = listener.accept().unwrap();
                let head: Vec<_> =
                    BufReader::new(&connection).lines().map(Result::unwrap).take_while(|it| !it.is_empty()).collect();
                assert_eq!(head[0], "GET /health?a=1&b=2 HTTP/1.1");
                write!(connection, "HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n").unwrap();
            });
            assert_eq!(by_url.health(), expected);
        });
    }
    let by_port = Build::with(&["--check", &address.port().to_string()]);
    assert_eq!(by_port.health(), 0);
    assert_eq!(Build::with(&["--check", &crate::fake::dead_endpoint()]).health(), 2);

    let by_command = Build::with(&["--check", "test -e ready # set by the service"]);
    assert_eq!(by_command.health(), 2);
    by_command.add("ready", 0o644);
    assert_eq!(by_command.health(), 0);
}

#[test]
fn what_could_not_work_is_refused_and_leaves_nothing() {
    let build = Build::new();
    build.add("app.py", 0o644);
    for (option, value, cause) in [
        ("--run", "./sever", "has no program ./sever"),
        ("--run", "no-such-interpreter app.py", "by its full path"),
        ("--run", "app.py", "is not executable"),
        ("--run", "../build/server", "outside"),
        ("--run", "./server &", "foreground"),
        ("--run", "./server 'a", "quote"),
        ("--run", " ", "empty"),
        ("--run", "./server {{cfg.port}}", "nothing fills in"),
        ("--check", "65536", "not a port"),
        ("--check", "http://localhost:0/", "not a port"),
        ("--check", "/health", "not a whole URL"),
        ("--check", "tcp://localhost:80", "not an http"),
        ("--check", "./healthy", "has no program"),
        ("--name", "my shop", "--name"),
        ("--version", "1:2", "--version"),
    ] {
        let output = build.init(&[option, value]);
        assert!(code(&output) == 2 && stderr(&output).contains(cause), "{value}: {}", stderr(&output));
        assert_eq!(fs::read_dir(&build.folder).unwrap().count(), 2, "{value}");
    }
    build.add("worker", 0o755);
    assert!(stderr(&build.init(&[])).contains("several programs (./server, ./worker)"));
}
