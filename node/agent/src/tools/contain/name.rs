//! The names of a service's containers: `rollcall-GROUP-HASH-PID-RELEASE`.

use rollcall_ident::{GroupName, NodeId, ReleaseIdent};

use crate::host::systemd::UnitName;

pub(super) const PREFIX: &str = "rollcall-";
pub(super) const SCOPE_SUFFIX: &str = ".scope";

/// The length of the hash of node and group, which separates the agents on one machine.
const HASH_DIGITS: usize = 12;

/// BOUND: the part of the group's name that is shown.
const GROUP_CHARS: usize = 40;

/// All containers of one service. Usually there is at most one.
#[derive(Debug, Clone)]
pub struct Containers {
    pub(super) prefix: String,
}

impl Containers {
    /// The containers of `group` on this node.
    #[must_use]
    pub fn of(node_id: NodeId, group: &GroupName) -> Self {
        let hash = blake3::hash(format!("{node_id}/{group}").as_bytes()).to_hex();
        let group: String = group.as_str().chars().filter(|c| is_plain(*c)).take(GROUP_CHARS).collect();
        Self { prefix: format!("{PREFIX}{group}-{}-", &hash[..HASH_DIGITS]) }
    }

    /// The name for one start. It omits a release that is too long; only the record then identifies the process.
    pub(super) fn name(&self, main_pid: u32, release: &ReleaseIdent) -> String {
        let escape = |byte| match char::from(byte) {
            '/' => ":".to_owned(),
            c if is_plain(c) => c.to_string(),
            _ => format!("\\x{byte:02x}"),
        };
        let short = format!("{}{main_pid}-", self.prefix);
        let full = format!("{short}{}", release.to_string().bytes().map(escape).collect::<String>());
        if full.len() + SCOPE_SUFFIX.len() <= UnitName::MAX_BYTES { full } else { short }
    }

    /// The main process and the release in a name.
    pub(super) fn parse(&self, name: &str) -> Option<(u32, ReleaseIdent)> {
        let (pid, escaped) = name.strip_prefix(&self.prefix)?.trim_end_matches(SCOPE_SUFFIX).split_once('-')?;
        let escaped = escaped.replace(':', "/");
        let mut parts = escaped.split("\\x");
        let mut release = parts.next()?.to_owned();
        for part in parts {
            let (hex, rest) = part.split_at_checked(2)?;
            release.push(u8::from_str_radix(hex, 16).ok()?.into());
            release.push_str(rest);
        }
        Some((pid.parse().ok()?, release.parse().ok()?))
    }
}

/// Whether any agent could have made this name.
pub(super) fn is_container_name(name: &str) -> bool {
    let parts: Vec<&str> = name.split('-').collect();
    let is_hash = |part: &str| part.len() == HASH_DIGITS && part.bytes().all(|byte| byte.is_ascii_hexdigit());
    name.starts_with(PREFIX) && parts.windows(3).any(|parts| is_hash(parts[0]) && parts[1].parse::<u32>().is_ok())
}

fn is_plain(c: char) -> bool {
    c.is_ascii_alphanumeric() || "._-".contains(c)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_identifies_its_service_process_and_release() {
        let node = uuid::Uuid::new_v4().to_string().parse().unwrap();
        let [own, other] = ["app.a", "app.a-b"].map(|group| Containers::of(node, &group.parse().unwrap()));
        let release: ReleaseIdent = "acme/my-app/1.0-rc1+b2/20260101000000".parse().unwrap();
        let name = own.name(42, &release);
        assert!(name.parse::<UnitName>().is_ok() && is_container_name(&name), "{name}");
        assert_eq!(own.parse(&format!("{name}.scope")), Some((42, release)));
        assert_eq!(other.parse(&name), None);
        assert!(!is_container_name("rollcall-node.service"));
    }
}
