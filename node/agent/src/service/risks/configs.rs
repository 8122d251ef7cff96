//! Runs the configuration test of a running server.

use rollcall_ident::mask_secrets;

use super::MAX_QUOTED_CHARS;
use crate::context::node::NodeContext;
use crate::host::process::Exit;
use crate::host::systemd::Bus;
use crate::service::built_in_script::run_as_server;

const SCRIPT: &str = concat!(include_str!("../apache.sh"), include_str!("config-test.sh"));

/// The beginning of the name of each server's main process, and the pack whose files its test needs.
const SERVERS: [(&str, &str); 6] = [
    ("sshd", "nginx"),
    ("nginx", "nginx"),
    ("haproxy", "haproxy"),
    ("apache2", "nginx"),
    ("httpd", "nginx"),
    ("php-fpm", "nginx"),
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
    SERVERS.iter().find(|(name, _)| program.starts_with(name)).map(|(_, pack)| *pack)
}

/// Tests the configuration of a unit, if it runs.
pub(crate) async fn test_config(node: &NodeContext, bus: &mut Bus, unit: &str, program: &str) -> ConfigTest {
    let Some(pack) = pack_for_test_of(program) else { return ConfigTest::Absent };
    let state = match bus.peek(unit).await {
        Ok(state) if state.is_active() => state,
        Ok(_) => return ConfigTest::Absent,
        Err(error) => return ConfigTest::Unknown(error.to_string()),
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
