//! `rollcall.toml`, the manifest of a release.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs;
use std::path::Path;
use std::str::FromStr;
use std::time::Duration;

use rollcall_ident::{Millis, ReleaseIdent};
use rollcall_steps::{Hook, Rerun, rerun_policy};
use rollcall_toml::ConfigTypes;
use rustix::process::Signal;
use serde::{Deserialize, Deserializer};

use crate::contents::MANIFEST;
use crate::{FileError, PackagePin, UnpackError};

/// The value of an unlimited `stop_timeout`. The stop waits for the exit, or for an operator.
pub const NO_STOP_TIMEOUT: Millis = Millis(u64::MAX);

/// BOUND: far more than a hand-written file needs.
const MAX_MANIFEST_BYTES: u64 = 256 << 10;

/// Allows a slow install or drain, but still exposes a hung hook.
const LONG_HOOK_TIMEOUT: Duration = Duration::from_secs(600);

/// For hooks that should return promptly.
const SHORT_HOOK_TIMEOUT: Duration = Duration::from_secs(60);

/// Keeps a hung check from using up the health check interval.
const CHECK_HOOK_TIMEOUT: Duration = Duration::from_secs(10);

/// A service may need to write a lot of data when it stops. This is also systemd's default.
const DEFAULT_STOP_TIMEOUT: Millis = Millis::from_secs(90);

/// A release's manifest, `rollcall.toml`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// The release's full name, `origin/name/version/YYYYMMDDhhmmss`. If you leave out the timestamp, an upload adds one. In a
    /// depot, the ident must match the release's path. Required.
    #[serde(deserialize_with = "parsed")]
    pub ident: ReleaseIdent,
    /// The table `[service]`.
    #[serde(default)]
    pub service: ServiceSettings,
    /// One table `[hooks.NAME]` for each hook with settings.
    #[serde(default)]
    hooks: BTreeMap<String, HookSettings>,
    /// The exit codes with which `install` reports success and asks for a reboot. Change them if your installer uses other
    /// codes. Default: `[35, 37, 194]`.
    #[serde(default = "default_reboot_codes")]
    pub reboot_exit_codes: Vec<i32>,
    /// Set `false` if older releases can't run after this one, for example because it migrates data. Rollcall then refuses to
    /// roll back from it. You can still downgrade by naming the older release. Default: `true`.
    #[serde(default = "yes")]
    pub rollback: bool,
    /// Set `true` if `install` reboots the machine or asks for a reboot. The cluster then checks the machine's other groups
    /// before anything stops. Default: `false`.
    #[serde(default)]
    pub reboots: bool,
    /// Set `true` for a service that needs a quorum. Rollcall then keeps a majority of the members up, even if the group's
    /// policy allows more of them to be down. Default: unset.
    pub needs_majority: Option<bool>,
    /// The tables `[[packages]]`, which the agent installs before the `install` hook.
    #[serde(default)]
    pub packages: Vec<PackagePin>,
    /// A table that the agent accepts and ignores.
    #[serde(default)]
    pub binds: toml::Table,
    /// The types of the configuration's keys. They have their own file, because agents of version 0.2 refuse a manifest
    /// with an unknown key.
    #[serde(skip)]
    pub config_types: ConfigTypes,
}

/// The table `[service]` of a manifest.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ServiceSettings {
    /// Set it, as in `user = "redis"`, so that the service does not run as root. The service and its hooks run with this user's
    /// groups, `HOME`, `USER`, `LOGNAME` and `SHELL`. Only `preflight`, `install`, `uninstall` and `probe` still run as the
    /// agent's user. The user owns the service's data folder and status file. Default: the agent's user.
    pub user: Option<String>,
    /// The further accounts that may read the release, as in `["www-data", "group:shop"]`. With this key, even with `[]`, the
    /// release is closed to all others. A unit with `DynamicUser=` needs one of its groups here. Default: unset.
    pub readers: Option<Vec<String>>,
    /// The signal that stops the service: `TERM`, `INT`, `QUIT`, `HUP`, `USR1`, `USR2` or `KILL`. Default: `"TERM"`.
    pub stop_signal: StopSignal,
    /// How long the service may take to stop before the agent kills it. Raise it for a service that saves data when it stops.
    /// With `"infinity"`, the agent waits without a limit. Default: `"90s"`.
    #[serde(deserialize_with = "stop_timeout")]
    pub stop_timeout: Millis,
}

impl Default for ServiceSettings {
    fn default() -> Self {
        Self { user: None, readers: None, stop_signal: StopSignal::default(), stop_timeout: DEFAULT_STOP_TIMEOUT }
    }
}

/// A table `[hooks.NAME]` of a manifest.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct HookSettings {
    /// The longest that one run may take, such as `"1h"`. Default: 10 s for `health-check` and `suitability`, 1 min for
    /// `ready-to-update`, `post-run` and `probe`, and otherwise 10 min.
    #[serde(deserialize_with = "parsed_option")]
    pub timeout: Option<Millis>,
    /// How often the agent repeats a failed `install`. Raise it if the hook can fail for a passing reason and is safe to
    /// repeat. Default: `0`.
    pub retries: u32,
    /// What the agent does after a crash has interrupted the hook: `rerun` it, ask the hook `probe`, or `fail`. Default:
    /// `"probe"` for `install` and `drain` if the release has that hook, and otherwise `"rerun"`.
    #[serde(deserialize_with = "parsed_option")]
    pub rerun: Option<RerunSetting>,
}

/// `rerun | probe | fail`
#[derive(Debug, Clone, Copy)]
pub struct RerunSetting(Rerun);

impl FromStr for RerunSetting {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "rerun" => Ok(Self(Rerun::Rerun)),
            "probe" => Ok(Self(Rerun::Probe)),
            "fail" => Ok(Self(Rerun::Fail)),
            _ => Err(format!("{text:?} is not a re-run policy: rerun, probe or fail was expected")),
        }
    }
}

/// A signal that asks a process to end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[allow(missing_docs)]
pub enum StopSignal {
    #[default]
    #[serde(rename = "TERM", alias = "SIGTERM")]
    Term,
    #[serde(rename = "INT", alias = "SIGINT")]
    Int,
    #[serde(rename = "QUIT", alias = "SIGQUIT")]
    Quit,
    #[serde(rename = "HUP", alias = "SIGHUP")]
    Hup,
    #[serde(rename = "USR1", alias = "SIGUSR1")]
    Usr1,
    #[serde(rename = "USR2", alias = "SIGUSR2")]
    Usr2,
    #[serde(rename = "KILL", alias = "SIGKILL")]
    Kill,
}

impl StopSignal {
    /// The signal to send.
    #[must_use]
    pub fn signal(self) -> Signal {
        match self {
            Self::Term => Signal::TERM,
            Self::Int => Signal::INT,
            Self::Quit => Signal::QUIT,
            Self::Hup => Signal::HUP,
            Self::Usr1 => Signal::USR1,
            Self::Usr2 => Signal::USR2,
            Self::Kill => Signal::KILL,
        }
    }
}

/// Deserializes with `FromStr`, so that parse errors carry the line number.
fn parsed<'de, T: FromStr<Err: Display>, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
}

fn parsed_option<'de, T: FromStr<Err: Display>, D: Deserializer<'de>>(deserializer: D) -> Result<Option<T>, D::Error> {
    parsed(deserializer).map(Some)
}

fn stop_timeout<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Millis, D::Error> {
    match String::deserialize(deserializer)?.as_str() {
        "infinity" => Ok(NO_STOP_TIMEOUT),
        text => text.parse().map_err(serde::de::Error::custom),
    }
}

fn default_reboot_codes() -> Vec<i32> {
    vec![35, 37, 194]
}

fn yes() -> bool {
    true
}

pub(crate) fn read_small_file(folder: &Path, name: &str) -> Result<Vec<u8>, UnpackError> {
    let path = folder.join(name);
    let bytes = fs::metadata(&path).map_err(|_| UnpackError::Damaged(format!("it has no {name}")))?.len();
    if bytes > MAX_MANIFEST_BYTES {
        let problem = format!("its {name} has {bytes} bytes; at most {MAX_MANIFEST_BYTES} are allowed");
        return Err(UnpackError::Damaged(problem));
    }
    Ok(fs::read(&path).map_err(FileError::at(&path))?)
}

pub(crate) fn as_text(manifest: Vec<u8>) -> Result<String, UnpackError> {
    String::from_utf8(manifest)
        .map_err(|_| UnpackError::Damaged(format!("{MANIFEST}: it isn't UTF-8 text; save it as UTF-8")))
}

impl Manifest {
    /// Reads the manifest in a folder without checking its ident.
    ///
    /// # Errors
    /// [`UnpackError::Damaged`], with the line, the key and the expected value in a one-line message.
    pub fn read(folder: &Path) -> Result<Self, UnpackError> {
        Self::read_with(folder, read_small_file(folder, MANIFEST)?)
    }

    /// Like [`Self::read`], with `text` in place of the folder's own manifest.
    pub(crate) fn read_with(folder: &Path, text: Vec<u8>) -> Result<Self, UnpackError> {
        let mut manifest = Self::parse(text)?;
        if folder.join(ConfigTypes::FILE).symlink_metadata().is_ok() {
            let text = read_small_file(folder, ConfigTypes::FILE)?;
            let types = ConfigTypes::parse(&String::from_utf8_lossy(&text));
            manifest.config_types = types.map_err(|mistake| UnpackError::Damaged(mistake.to_line()))?;
        }
        Ok(manifest)
    }

    pub(crate) fn parse(text: Vec<u8>) -> Result<Self, UnpackError> {
        let text = as_text(text)?;
        let manifest = rollcall_toml::TomlSource::new(Path::new(MANIFEST), &text).parse::<Self>();
        let manifest = manifest.map_err(|mistake| UnpackError::Damaged(mistake.to_line()))?;
        match manifest.hooks.keys().find(|name| Hook::from_name(name).is_none()) {
            Some(name) => {
                Err(UnpackError::Damaged(format!("{MANIFEST}: [hooks.{name}]: there is no hook of that name")))
            }
            None => Ok(manifest),
        }
    }

    /// How long a hook may run.
    #[must_use]
    pub fn timeout(&self, hook: Hook) -> Duration {
        let configured = self.hooks.get(hook.name()).and_then(|settings| settings.timeout);
        configured.map_or_else(|| default_timeout(hook), |timeout| Duration::from_millis(timeout.0))
    }

    /// The number of retries after a hook fails.
    #[must_use]
    pub fn retries(&self, hook: Hook) -> u32 {
        self.hooks.get(hook.name()).map_or(0, |settings| settings.retries)
    }

    /// The policy for a hook that started but whose outcome is unknown.
    #[must_use]
    pub fn rerun(&self, hook: Hook, has_probe: bool) -> Rerun {
        let configured = self.hooks.get(hook.name()).and_then(|settings| settings.rerun);
        rerun_policy(hook, configured.map(|setting| setting.0), has_probe)
    }
}

fn default_timeout(hook: Hook) -> Duration {
    match hook {
        Hook::HealthCheck | Hook::Suitability => CHECK_HOOK_TIMEOUT,
        Hook::ReadyToUpdate | Hook::Probe | Hook::PostRun | Hook::SwitchOver | Hook::Detect => SHORT_HOOK_TIMEOUT,
        Hook::Install
        | Hook::Drain
        | Hook::Undrain
        | Hook::PreStop
        | Hook::PostStop
        | Hook::Init
        | Hook::Run
        | Hook::Preflight
        | Hook::Finalize
        | Hook::Uninstall => LONG_HOOK_TIMEOUT,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(text: &str) -> Result<Manifest, String> {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("rollcall.toml"), text).unwrap();
        Manifest::read(dir.path()).map_err(|error| error.to_string())
    }

    #[test]
    fn omitted_keys_use_defaults() {
        let manifest = load(
            "ident = \"acme/app/1.0/20260101000000\"\n[service]\nstop_signal = \"INT\"\n\
             [hooks.install]\ntimeout = \"2m\"\nretries = 2\nrerun = \"fail\"\n",
        )
        .unwrap();
        assert_eq!(manifest.service.stop_signal, StopSignal::Int);
        assert_eq!(manifest.service.stop_timeout, Millis::from_secs(90));
        assert_eq!(manifest.timeout(Hook::Install), Duration::from_secs(120));
        assert_eq!(manifest.timeout(Hook::HealthCheck), CHECK_HOOK_TIMEOUT);
        assert_eq!(manifest.retries(Hook::Install), 2);
        assert_eq!(manifest.rerun(Hook::Install, true), Rerun::Fail);
        assert_eq!(manifest.reboot_exit_codes, [35, 37, 194]);
    }

    #[test]
    fn a_stop_timeout_may_be_infinite() {
        let timeout = |text: &str| {
            let text = format!("ident = \"acme/app/1.0/20260101000000\"\n[service]\nstop_timeout = {text}\n");
            load(&text).map(|manifest| manifest.service.stop_timeout)
        };
        assert_eq!(timeout("\"infinity\"").unwrap(), NO_STOP_TIMEOUT);
        assert_eq!(timeout("\"2m\"").unwrap(), Millis::from_secs(120));
        assert!(timeout("\"for ever\"").unwrap_err().contains("for ever"));
    }

    #[test]
    fn rollback_can_be_disabled() {
        let head = "ident = \"acme/app/1.0/20260101000000\"\n";
        assert!(load(head).unwrap().rollback);
        assert!(!load(&format!("{head}rollback = false\n")).unwrap().rollback);
        let error = load(&format!("{head}[service]\nrollback = false\n")).unwrap_err();
        assert!(error.contains("unknown field `rollback`"), "{error}");
    }

    #[test]
    fn crlf_and_byte_order_mark_are_accepted() {
        let text = "ident = \"acme/app/1.0/20260101000000\"\r\n[service]\r\nuser = \"redis\"\r\n";
        for text in [text.to_owned(), format!("\u{feff}{text}")] {
            assert_eq!(load(&text).unwrap().service.user.as_deref(), Some("redis"));
        }
    }

    #[test]
    fn mistakes_are_named() {
        let head = "ident = \"acme/app/1.0/20260101000000\"\n";
        for (text, expected) in [
            (format!("{head}[hooks.instal]\nretries = 1\n"), "[hooks.instal]"),
            (format!("{head}[hooks.install]\nrerun = \"maybe\"\n"), "rerun, probe or fail"),
            (
                format!("{head}[service]\nstop_sgnal = \"INT\"\n"),
                "rollcall.toml:3: service.stop_sgnal: unknown field `stop_sgnal`",
            ),
        ] {
            let error = load(&text).unwrap_err();
            assert!(error.contains(expected), "{expected:?} isn't in: {error}");
        }
    }
}
