//! Test releases whose hooks record when they begin and end.
//!
//! The service is healthy only after its `run` hook has finished its set-up. A test may thus rely on the set-up once a
//! step has finished or the service is healthy. At any other time it must wait, as with `Machine::until_started`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// The start of every health check. It waits instead of failing, so that a slow start adds no report.
const AWAIT_SET_UP: &str =
    r#"until grep -qx "$ROLLCALL_PID" $READY; do [ -e "/proc/$ROLLCALL_PID/status" ] || exit 2; sleep 0.01; done"#;

/// The ident of version `n` of the test's service.
pub fn ident(version: u32) -> String {
    format!("acme/app/{version}.0/2026010{version}000000")
}

/// A release builder.
pub struct Package {
    version: u32,
    hooks: Vec<(String, String)>,
    manifest: String,
}

impl Package {
    /// A release with every hook. Each only records its call, and `run` sleeps.
    pub fn new(version: u32) -> Self {
        let names = ["ready-to-update", "drain", "undrain", "pre-stop", "post-stop", "install", "init", "post-run"];
        let mut package = Self { version, hooks: Vec::new(), manifest: String::new() };
        for name in names {
            package = package.hook(name, "");
        }
        package.hook("run", "exec sleep 1000").hook("health-check", "exit 0")
    }

    /// Replaces the body of a hook. For a `run` hook with a set-up, see [`Self::service`].
    pub fn hook(self, name: &str, body: &str) -> Self {
        let lines = match name {
            "run" => return self.service("", body),
            "health-check" => format!("{AWAIT_SET_UP}\n{body}"),
            "suitability" => body.to_owned(),
            _ => format!("{}\n{body}\n{}", self.record("begin", name), self.record("end", name)),
        };
        self.script(name, &lines)
    }

    /// Replaces the `run` hook. The service becomes healthy between `set_up` and `main`, so a `trap` or a write that
    /// the test relies on belongs in `set_up`.
    pub fn service(self, set_up: &str, main: &str) -> Self {
        let lines = format!("{}\n{set_up}\necho $$ >> $READY\n{main}", self.record("begin", "run"));
        self.script("run", &lines)
    }

    /// The command that records the `begin` or `end` of a hook.
    fn record(&self, event: &str, hook: &str) -> String {
        format!(
            "echo \"{event} {hook} $ROLLCALL_PHASE $ROLLCALL_ATTEMPT $ROLLCALL_FENCE {}\" >> $WITNESS",
            self.version
        )
    }

    fn script(self, name: &str, lines: &str) -> Self {
        let mut package = self.without(name);
        package.hooks.push((name.to_owned(), format!("#!/bin/sh\n{lines}\n")));
        package
    }

    /// Makes the hook wait until the test opens its gate.
    pub fn gate(self, name: &str) -> Self {
        let body = format!("while [ ! -e $GATES/{name} ]; do sleep 0.02; done");
        self.hook(name, &body)
    }

    /// Whether a hook waits for the test.
    pub fn has_gate(&self) -> bool {
        self.hooks.iter().any(|(_, script)| script.contains("$GATES/"))
    }

    /// Removes a hook.
    pub fn without(mut self, name: &str) -> Self {
        self.hooks.retain(|(other, _)| other != name);
        self
    }

    /// Appends to `rollcall.toml`.
    pub fn manifest(mut self, text: &str) -> Self {
        self.manifest.push_str(text);
        self
    }

    /// Writes the release as a folder.
    pub fn write(&self, depot: &Path) {
        self.write_to(&depot.join(ident(self.version)));
    }

    /// Writes the release's content into a folder.
    pub fn write_to(&self, folder: &Path) {
        let hooks = folder.join("hooks");
        fs::create_dir_all(&hooks).unwrap();
        fs::write(folder.join("rollcall.toml"), format!("ident = \"{}\"\n{}", ident(self.version), self.manifest))
            .unwrap();
        for (name, script) in &self.hooks {
            fs::write(hooks.join(name), script).unwrap();
            fs::set_permissions(hooks.join(name), fs::Permissions::from_mode(0o755)).unwrap();
        }
    }
}
