//! Runs the configuration test of a running server.

use std::collections::BTreeMap;
use std::sync::Arc;

use rollcall_ident::mask_secrets;

use super::{MAX_AT_ONCE, MAX_QUOTED_CHARS, state_of};
use crate::context::node::NodeContext;
use crate::host::process::Exit;
use crate::host::task::spawn;
use crate::service::built_in_script::run_as_server;

const SCRIPT: &str = concat!(include_str!("../apache.sh"), include_str!("config-test.sh"));

/// The name of each server's main process without a version, and the pack whose files its test needs.
const SERVERS: [(&str, &str); 7] = [
    ("sshd", "nginx"),
    ("nginx", "nginx"),
    ("haproxy", "haproxy"),
    ("apache2", "nginx"),
    ("httpd", "nginx"),
    ("php-fpm", "nginx"),
    ("named", "nginx"),
];

/// The result of a configuration test.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ConfigTest {
    Passed,
    /// With what it says.
    Failed(String),
    /// It has not ended, or systemd has not answered.
    Unknown(String),
    /// The program has no test, or the agent can't run it as the unit would.
    Absent,
}

pub(super) fn pack_for_test_of(program: &str) -> Option<&'static str> {
    let is_version = |rest: &str| rest.chars().all(|character| character.is_ascii_digit() || "-.".contains(character));
    SERVERS.iter().find(|(name, _)| program.strip_prefix(name).is_some_and(is_version)).map(|(_, pack)| *pack)
}

/// Tests the configurations of these units side by side. Each unit comes with the name of its program.
pub(crate) async fn test_configs(
    node: &Arc<NodeContext>,
    mut programs: BTreeMap<String, String>,
) -> BTreeMap<String, ConfigTest> {
    programs.retain(|_, program| pack_for_test_of(program).is_some());
    let mut results = BTreeMap::new();
    for batch in Vec::from_iter(programs).chunks(MAX_AT_ONCE) {
        let mut tests = Vec::new();
        for entry in batch {
            let node = Arc::clone(node);
            let (unit, program) = entry.clone();
            tests.push((entry.0.clone(), spawn(async move { test_config(&node, &unit, &program).await })));
        }
        for (unit, test) in tests {
            results.insert(unit, test.await.unwrap_or_else(|error| ConfigTest::Unknown(error.to_string())));
        }
    }
    results
}

/// Tests the configuration of a unit, if it runs.
pub(super) async fn test_config(node: &NodeContext, unit: &str, program: &str) -> ConfigTest {
    let Some(pack) = pack_for_test_of(program) else { return ConfigTest::Absent };
    let state = match state_of(unit).await {
        Ok(state) if state.is_active() => state,
        Ok(_) => return ConfigTest::Absent,
        Err(why) => return ConfigTest::Unknown(why),
    };
    match run_as_server(node, pack, SCRIPT, &state).await {
        Ok(end) => match end.exit {
            Exit::Code(0) => ConfigTest::Passed,
            Exit::Code(1) => ConfigTest::Failed(
                mask_secrets(end.last_line().unwrap_or_default()).chars().take(MAX_QUOTED_CHARS).collect(),
            ),
            Exit::TimedOut(_) => ConfigTest::Unknown(format!("the test {}", end.exit)),
            _ => ConfigTest::Absent,
        },
        Err(_) => ConfigTest::Absent,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn program_that_only_begins_like_a_server_has_no_test() {
        let programs =
            ["php-fpm", "php-fpm8.4", "php-fpm82", "apache2", "php-fpm_exporte", "php-fpm-exporte", "nginx-agent"];
        let tested = programs.map(|program| pack_for_test_of(program).is_some());
        assert_eq!(tested, [true, true, true, true, false, false, false]);
    }
}
