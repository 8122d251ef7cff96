//! Normalises `ROLLCALL_LOG` and `--log` for `tracing`.
//!
//! `tracing` reads an unknown word, such as `warning`, as a module name and then logs nothing else.

/// A single word that starts like one of these is a module name, not a mistyped level.
const CRATES: [&str; 9] = ["rollcall", "openraft", "raft_log", "sled", "tonic", "tower", "hyper", "h2", "axum"];

/// Returns the filter with the level names that `tracing` knows, or `default` if the filter is empty.
///
/// # Errors
/// The filter is one word that names neither a level nor a module.
pub fn normalize_log_filter(filter: &str, default: &str) -> Result<String, String> {
    let directives: Vec<_> = filter.split(',').map(str::trim).filter(|directive| !directive.is_empty()).collect();
    match directives[..] {
        [] => Ok(default.to_owned()),
        [word] if is_mistyped_level(word) => Err(format!(
            "{word:?} is not a log level: write off, error, warn, info, debug or trace, or a filter like \
             warn,rollcall=debug"
        )),
        _ => Ok(directives.into_iter().map(normalize_directive).collect::<Vec<_>>().join(",")),
    }
}

fn is_mistyped_level(word: &str) -> bool {
    level(word).is_none() && !word.contains(['=', ':', '[']) && !CRATES.iter().any(|name| word.starts_with(name))
}

fn normalize_directive(directive: &str) -> String {
    match directive.rsplit_once('=') {
        Some((target, word)) => format!("{}={}", target.trim(), level(word.trim()).unwrap_or(word)),
        None => level(directive).unwrap_or(directive).to_owned(),
    }
}

fn level(word: &str) -> Option<&'static str> {
    Some(match word.to_ascii_lowercase().as_str() {
        "0" | "off" | "none" => "off",
        "1" | "error" | "err" | "critical" | "crit" | "fatal" => "error",
        "2" | "warn" | "warning" | "warnings" => "warn",
        "3" | "info" | "information" | "notice" => "info",
        "4" | "debug" | "verbose" => "debug",
        "5" | "trace" | "all" => "trace",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_level_names_are_understood() {
        for (typed, meant) in [
            ("WARNING", "warn"),
            (" ", "info"),
            ("err, openraft = warning,", "error,openraft=warn"),
            ("rollcall_node", "rollcall_node"),
        ] {
            assert_eq!(normalize_log_filter(typed, "info").as_deref(), Ok(meant));
        }
    }

    #[test]
    fn mistyped_level_is_refused_with_the_valid_ones() {
        assert!(normalize_log_filter("inof", "info").unwrap_err().contains("warn, info, debug"));
    }
}
