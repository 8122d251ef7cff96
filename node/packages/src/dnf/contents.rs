//! Reads what packages contain, from rpm's database and from their files.

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use crate::error::Result;
use crate::plan::Change;
use crate::tool::{read, read_match, tool};

fn time_in(seconds: &str) -> Option<SystemTime> {
    Some(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds.parse().ok()?))
}

/// The lines of a query's answer that its format has produced.
fn found_in(answer: Option<String>) -> Vec<String> {
    answer.unwrap_or_default().lines().filter_map(|line| line.strip_prefix("found ")).map(str::to_owned).collect()
}

pub(super) fn owner_of(file: &str) -> Result<Option<String>> {
    Ok(found_in(read_match(&mut tool("rpm", ["-qf", "--qf", "found %{NAME}\n", "--", file]))?).into_iter().next())
}

pub(super) fn installed_at(name: &str) -> Result<Option<SystemTime>> {
    let times = found_in(read_match(&mut tool("rpm", ["-q", "--qf", "found %{INSTALLTIME}\n", "--", name]))?);
    Ok(times.first().and_then(|seconds| time_in(seconds)))
}

pub(super) fn files_installed_since(since: SystemTime) -> Result<Vec<(SystemTime, String)>> {
    let newer = |line: &str| {
        let (seconds, rest) = line.split_once(' ')?;
        Some((time_in(seconds).filter(|time| *time > since)?, rest.to_owned()))
    };
    let all = read(&mut tool("rpm", ["-qa", "--nodigest", "--nosignature", "--qf", "%{INSTALLTIME} %{NAME}\n"]))?;
    let names: Vec<String> = all.lines().filter_map(newer).map(|(_, name)| name).collect();
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let files = read(tool("rpm", ["-q", "--qf", "[%{=INSTALLTIME} %{FILENAMES}\n]", "--"]).args(names))?;
    Ok(files.lines().filter_map(newer).collect())
}

/// The scripts that this change runs. `new_file` is the downloaded package.
pub(super) fn scripts_of(change: &Change, new_file: Option<PathBuf>) -> Result<String> {
    let old = change
        .from
        .as_ref()
        .map(|_| read(&mut tool("rpm", ["-q", "--qf", "%{PREUN}\n%{POSTUN}\n", "--", &change.name])));
    let format = "%{PRETRANS}\n%{PREIN}\n%{POSTIN}\n%{POSTTRANS}\n";
    let new = new_file.map(|file| read(tool("rpm", ["-qp", "--nosignature", "--qf", format]).arg(file)));
    old.into_iter().chain(new).collect()
}
