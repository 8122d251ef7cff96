//! Reads and writes group files.
//!
//! Only the keys in the file are sent. This module checks the file on its own, and names the line and key of an error.
//! The server validates the merged policy.

mod diff;
mod members;
mod policy;
mod values;
mod window;
mod write;

use std::io::Read as _;
use std::path::Path;

use rollcall_ident::{ChannelName, GroupName, PackageName};
use rollcall_proto::v1;
use rollcall_toml::TomlSource;
use serde::Deserialize;
use toml::Spanned;

use crate::input::config::FromText;
use crate::input::failure::Failure;
use members::MembersTable;
use policy::PolicyTable;
use values::OrEmpty;
use window::WindowTable;

pub use diff::{Change, changes};
pub use members::to_members_lines;
pub use write::{to_config_table, to_file, to_policy_lines, to_window_lines};

/// BOUND: the same as the largest request that a peer accepts.
const MAX_FILE_BYTES: u64 = 4 << 20;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    group: GroupTable,
    #[serde(default)]
    policy: PolicyTable,
    /// All windows of the group; absent: they stay as they are. `window = []` takes them away.
    window: Option<Vec<Spanned<WindowTable>>>,
    /// The configuration for hooks. An empty table removes it; an absent one keeps it.
    config: Option<toml::Table>,
    members: Option<MembersTable>,
}

/// A group's declaration, and the change of its assignment if the file has `[members]`.
pub type GroupFile = (v1::GroupSpec, Option<v1::AssignRequest>);

/// The table `[group]` of a group file.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct GroupTable {
    /// The group's name, in the form `service.group`, such as `redis.staging`. Required.
    name: FromText<GroupName>,
    /// The package whose releases the group runs, in the form `origin/name`. A new group needs it, and you can't change it
    /// later.
    package: Option<FromText<PackageName>>,
    /// The channel to follow. `""` stops following one.
    channel: Option<OrEmpty<ChannelName>>,
    /// With `latest`, the group moves only to a higher release of its channel. With `track-channel`, it always moves to the
    /// channel's highest release, also back after a demotion. Default: `"latest"`.
    update_condition: Option<UpdateCondition>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum UpdateCondition {
    Latest,
    TrackChannel,
}

/// Reads a group file; `-` is stdin.
pub fn load(path: &Path) -> Result<GroupFile, Failure> {
    let is_stdin = path == Path::new("-");
    let path = if is_stdin { Path::new("<stdin>") } else { path };
    let text = if is_stdin { read(std::io::stdin()) } else { std::fs::File::open(path).and_then(read) };
    let text = text.map_err(|error| Failure::Usage(format!("the group file {}: {error}", path.display())))?;
    parse_with_members(path, &text)
}

fn read(source: impl std::io::Read) -> std::io::Result<String> {
    let mut bytes = Vec::new();
    if source.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)? as u64 > MAX_FILE_BYTES {
        return Err(std::io::Error::other(format!("it is larger than {} MiB", MAX_FILE_BYTES >> 20)));
    }
    String::from_utf8(bytes).map_err(|_| std::io::Error::other("it isn't UTF-8 text; save it as UTF-8"))
}

/// Parses the text of a group file, and returns its declaration.
pub fn parse(path: &Path, text: &str) -> Result<v1::GroupSpec, Failure> {
    Ok(parse_with_members(path, text)?.0)
}

fn parse_with_members(path: &Path, text: &str) -> Result<GroupFile, Failure> {
    let source = TomlSource::new(path, text);
    let file: File = source.parse()?;
    file.policy.check(&source)?;
    let spec = v1::GroupSpec {
        name: file.group.name.0.to_string(),
        package: file.group.package.map(|package| package.0.to_string()),
        channel: file.group.channel.map(OrEmpty::into_wire),
        update_condition: file.group.update_condition.map(UpdateCondition::into_wire),
        policy: Some(file.policy.into_wire()),
        config: file.config.map(|config| if config.is_empty() { String::new() } else { config.to_string() }),
        windows: file.window.map(|windows| window::into_wire(windows, &source)).transpose()?,
    };
    let members = file.members.map(|members| members.into_wire(&spec.name));
    Ok((spec, members))
}

impl UpdateCondition {
    fn into_wire(self) -> String {
        match self {
            Self::Latest => "latest",
            Self::TrackChannel => "track-channel",
        }
        .to_owned()
    }
}

#[cfg(test)]
#[path = "test.rs"]
mod tests;
