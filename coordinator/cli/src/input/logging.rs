//! Debug logs on stderr. Messages for the operator are printed, not logged.

use std::io::{self, IsTerminal as _};

use rollcall_ident::normalize_log_filter;
use tracing_subscriber::EnvFilter;

use crate::input::args::LogFormat;
use crate::input::failure::Failure;

const VARIABLE: &str = "ROLLCALL_LOG";

/// Starts logging. `ROLLCALL_LOG` sets the filter; the default is `warn`.
pub fn start(format: LogFormat) -> Result<(), Failure> {
    let directives = normalize_log_filter(&std::env::var(VARIABLE).unwrap_or_default(), "warn")
        .map_err(|error| Failure::Usage(format!("{VARIABLE}: {error}")))?;
    let filter = EnvFilter::try_new(&directives).map_err(|error| {
        Failure::Usage(format!("{VARIABLE}={directives}: {error}; expected something like debug or rollcall=trace"))
    })?;
    let builder =
        tracing_subscriber::fmt().with_env_filter(filter).with_ansi(io::stderr().is_terminal()).with_writer(io::stderr);
    match format {
        LogFormat::Text => builder.init(),
        LogFormat::Json => builder.json().init(),
    }
    Ok(())
}
