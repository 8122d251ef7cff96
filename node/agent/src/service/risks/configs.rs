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

/// What the test says if it fails. `None` if the program has no test, the unit does not run, or the test has no result.
pub(crate) async fn test_config(
    node: &NodeContext,
    bus: &mut Bus,
    unit: &str,
    program: &str,
) -> Option<Result<(), String>> {
    let (_, pack) = SERVERS.iter().find(|(name, _)| program.starts_with(name))?;
    let state = bus.peek(unit).await.ok().filter(|state| state.is_active())?;
    let end = run_as_server(node, pack, SCRIPT, &state).await.ok()?;
    match end.exit {
        Exit::Code(0) => Some(Ok(())),
        Exit::Code(1) => {
            Some(Err(mask_secrets(end.last_line().unwrap_or_default()).chars().take(MAX_QUOTED_CHARS).collect()))
        }
        _ => None,
    }
}
