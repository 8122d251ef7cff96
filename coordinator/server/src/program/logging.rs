//! Logs, to stderr.

use rollcall_daemon::log::{self, Format};
use rollcall_ident::normalize_log_filter;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

use crate::program::config::LogFormat;

/// Installs the global logger.
///
/// # Errors
/// The filter is invalid, or a logger is already installed.
pub fn init(filter: &str, format: LogFormat) -> anyhow::Result<()> {
    let normal =
        normalize_log_filter(filter, "info").map_err(|error| anyhow::anyhow!("--log (ROLLCALL_LOG): {error}"))?;
    let filter = EnvFilter::try_new(limit_libraries(&normal))
        .map_err(|error| anyhow::anyhow!("--log {filter:?} (ROLLCALL_LOG) is no filter: {error}"))?;
    let format = match format {
        LogFormat::Text => Format::Text,
        LogFormat::Json => Format::Json { flatten: true },
    };
    Ok(log::init(filter, format)?)
}

/// Libraries log only warnings by default. openraft warns at every message to a dead peer, which Rollcall reports once.
const LIBRARIES: &str = "warn,openraft=error";

/// Applies a bare level to Rollcall's own modules only. At `info`, the log library prints a line per sync.
fn limit_libraries(filter: &str) -> String {
    let directives = filter.split(',').map(|directive| match directive.trim().parse::<LevelFilter>() {
        Ok(level) if level >= LevelFilter::WARN => format!("{LIBRARIES},rollcall={level}"),
        _ => directive.to_owned(),
    });
    directives.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::limit_libraries;

    #[test]
    fn a_level_alone_lets_libraries_warn_only() {
        for (given, meant) in [
            ("info", "warn,openraft=error,rollcall=info"),
            ("debug,openraft=info", "warn,openraft=error,rollcall=debug,openraft=info"),
            ("warn,rollcall_coordinator=trace", "warn,openraft=error,rollcall=warn,rollcall_coordinator=trace"),
            ("error", "error"),
            ("off", "off"),
            ("raft_log=info", "raft_log=info"),
        ] {
            assert_eq!(limit_libraries(given), meant, "{given}");
        }
    }
}
