//! The command line that sets a schedule as it is. The CLI prints it for a halted schedule, and so does a restore.

use std::collections::BTreeMap;

use rollcall_ident::{Millis, escape_controls};
use rollcall_proto::v1;

/// The whole command, with the options of [`options_of`].
#[must_use]
pub fn command_line(name: &str, options: &[String]) -> String {
    escape_controls(&format!("rollcall schedule set {name} {}", options.join(" "))).to_string()
}

/// Each option with its value, quoted for a shell. The ping's URL is a secret, and so is left out.
#[must_use]
pub fn options_of(spec: &v1::ScheduleSpec) -> Vec<String> {
    let window = spec.window.clone().unwrap_or_default();
    let patch = spec.patch.clone().unwrap_or_default();
    let rules = patch.rules.unwrap_or_default();
    let mut options = vec![("start", window.start_time), ("length", Millis(window.length_ms).to_string())];
    options.push(("time-zone", if window.time_zone.is_empty() { "UTC".to_owned() } else { window.time_zone }));
    options.extend((!window.days.is_empty()).then(|| ("days", window.days.join(","))));
    for (option, values) in [
        ("nodes", &spec.nodes),
        ("exclude", &rules.exclude),
        ("no-restart", &rules.no_restart),
        ("accept", &rules.accept),
    ] {
        options.extend(values.iter().map(|value| (option, value.clone())));
    }
    let labels: BTreeMap<&String, &String> = spec.labels.iter().collect();
    options.extend(labels.iter().map(|(key, value)| ("label", format!("{key}={value}"))));
    options.extend((rules.reboot != "if-needed").then_some(("reboot", rules.reboot)));
    options.push(("on-failure", if rules.on_failure.is_empty() { "pause".to_owned() } else { rules.on_failure }));
    let ungrouped = rules.ungrouped_parallel;
    options.extend((spec.parallel > 1 || ungrouped > 1).then(|| ("parallel", spec.parallel.to_string())));
    options.extend((ungrouped > 1).then(|| ("ungrouped-parallel", ungrouped.to_string())));
    options.extend((patch.timeout_ms > 0).then(|| ("timeout", Millis(patch.timeout_ms).to_string())));
    if !spec.follow.is_empty() {
        options.push(("follow", spec.follow.clone()));
        options.extend(spec.min_age_ms.map(|min_age_ms| ("min-age", Millis(min_age_ms).to_string())));
    }
    options.push(("overdue-after", Millis(spec.overdue_after_ms).to_string()));
    let quoted = |value: &str| shlex::try_quote(value).map_or_else(|_| format!("{value:?}"), Into::into);
    let mut words = Vec::from_iter(options.iter().map(|(option, value)| format!("--{option} {}", quoted(value))));
    words.extend(rules.security.then(|| "--security".to_owned()));
    words.push(if spec.exclusive { "--exclusive" } else { "--no-exclusive" }.to_owned());
    words.extend((!rules.remove_old_kernels).then(|| "--keep-old-kernels".to_owned()));
    words
}
