//! The options that become settings of a release.

use std::collections::BTreeSet;

use rollcall_release::recipes::{EXTRA_PACKAGES, GENERIC, Pack, VERSION, Values, parse_assignments};
use rollcall_upgrades::{Check, SettingChange};
use serde::Serialize;

use crate::input::failure::Failure;

/// The options of `adopt` and `upgrade` that change a pack's settings. An omitted one keeps its value.
#[derive(Debug, clap::Args)]
pub struct SettingArgs {
    /// The apt or dnf package, then any that must be upgraded with it [default: the group's, or the pack's]
    #[arg(long, value_name = "PACKAGE,…", value_delimiter = ',')]
    package: Vec<String>,
    /// Without a pack: the service is healthy if this URL answers, this port is open, or this command exits with 0
    #[arg(long, value_name = "URL|PORT|COMMAND")]
    check: Option<String>,
    /// Without a pack: a command that checks the service's configuration, like 'nginx -t'
    #[arg(long, value_name = "COMMAND")]
    validate: Option<String>,
    /// Without a pack: a command that runs before the stop
    #[arg(long, value_name = "COMMAND")]
    drain: Option<String>,
    /// Without a pack: a command that runs when a step ends
    #[arg(long, value_name = "COMMAND")]
    undrain: Option<String>,
    /// Change a setting of the pack; `rollcall pack PACK` lists them
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
}

/// A setting that a command changes. `None` is one that is not set.
#[derive(Debug, Serialize)]
pub struct SettingChangeView {
    key: String,
    from: Option<String>,
    to: Option<String>,
}

impl SettingArgs {
    /// The ids of these options.
    pub const IDS: [&str; 6] = ["package", "check", "validate", "drain", "undrain", "set"];

    /// The packages that the options name, the service's own first. Empty if they name none. A name from `--set` alone
    /// keeps `extra`.
    pub fn packages(&self, pack: &Pack, extra: &[String]) -> Result<Vec<String>, Failure> {
        let mut named: Vec<String> =
            self.package.iter().flat_map(|list| list.split_whitespace()).map(str::to_owned).collect();
        let mut given = parse_assignments(&self.set)?;
        if let Some(own) = pack.package_setting().and_then(|key| given.remove(&key)) {
            named = [&[own][..], if named.is_empty() { extra } else { &named }].concat();
        }
        let mut seen = BTreeSet::new();
        named.retain(|name| seen.insert(name.clone()));
        Ok(named)
    }

    /// The settings, without those that name the packages and their versions.
    pub fn values(&self, pack: &Pack) -> Result<Values, Failure> {
        let mut values = self.check.as_deref().map(check_settings).transpose()?.unwrap_or_default();
        for (name, command) in [("validate", &self.validate), ("drain", &self.drain), ("undrain", &self.undrain)] {
            values.extend(command.as_ref().map(|command| (format!("{name}_command"), command.trim().to_owned())));
        }
        if !values.is_empty() && pack.name != GENERIC {
            let name = &pack.name;
            return Err(Failure::Usage(format!(
                "the pack {name} has its own checks; `rollcall pack {name}` lists what --set can change"
            )));
        }
        for (key, value) in parse_assignments(&self.set)? {
            if key == VERSION || key == EXTRA_PACKAGES {
                let advice = "the nodes' packages decide the versions; use --package, or `upgrade --to`";
                return Err(Failure::Usage(advice.to_owned()));
            }
            if pack.package_setting().as_ref() != Some(&key) && values.insert(key.clone(), value).is_some() {
                return Err(Failure::Usage(format!("{key} is set twice")));
            }
        }
        Ok(values)
    }
}

/// The settings of the generic pack for a check. One check replaces another, and an empty text removes it.
fn check_settings(text: &str) -> Result<Values, Failure> {
    let check = Some(text).filter(|text| !text.trim().is_empty()).map(str::parse).transpose();
    let given = match check.map_err(|cause: String| Failure::Usage(format!("--check: {cause}")))? {
        None => vec![],
        Some(Check::Url(url)) => vec![("check_url", url)],
        Some(Check::Port { host, port }) => {
            vec![("check_host", host.unwrap_or_default()), ("check_port", port.to_string())]
        }
        Some(Check::Command(command)) => vec![("check_command", command)],
    };
    let cleared =
        ["check_url", "check_host", "check_port", "listen_port", "check_command"].map(|key| (key, String::new()));
    Ok(cleared.into_iter().chain(given).map(|(key, value)| (key.to_owned(), value)).collect())
}

/// A heading with the changes below it.
pub fn changes_text(heading: &str, changes: &[SettingChange]) -> String {
    changes.iter().fold(heading.to_owned(), |text, change| format!("{text}\n  {change}"))
}

impl From<SettingChange> for SettingChangeView {
    fn from(SettingChange { key, from, to }: SettingChange) -> Self {
        let [from, to] = [from, to].map(|value| Some(value).filter(|value| !value.is_empty()));
        Self { key, from, to }
    }
}
