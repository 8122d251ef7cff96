//! Reads needrestart's config as text. It is Perl code, which nothing here runs.

use std::path::PathBuf;

use regex_lite::Regex;

use crate::error::Result;
use crate::store::{entries_of, text_of};

pub(crate) const CONFIG_FILE: &str = "/etc/needrestart/needrestart.conf";
pub(crate) const CONFIG_FOLDER: &str = "/etc/needrestart/conf.d";

/// All files of the config, in the order in which needrestart reads them.
pub(crate) fn settings() -> Result<String> {
    let parts = entries_of(CONFIG_FOLDER)?.into_iter().filter(|part| part.extension().is_some_and(|it| it == "conf"));
    let files = [PathBuf::from(CONFIG_FILE)].into_iter().chain(parts);
    Ok(files.map(text_of).collect::<Result<Vec<String>>>()?.join("\n"))
}

/// The units that the settings keep needrestart from restarting.
pub(crate) fn spared_among<'a>(settings: &str, units: &'a [String]) -> Vec<&'a String> {
    let lines: Vec<&str> = settings.lines().filter(|line| !line.trim_start().starts_with('#')).collect();
    let code = lines.join("\n");
    let quoted = r#"(?:qr?\(((?:[^()]|\([^()]*\))*)\)|qr?/([^/]*)/|qr?\{([^}]*)\}|'([^']*)'|"([^"]*)")"#;
    let entry = Regex::new(&format!(r"{quoted}[\s}}]*(?:=>?\s*(\d))?")).expect("the expression is well-formed");
    let mut spared: Vec<(&str, bool)> = Vec::new();
    for statement in code.split(';') {
        let listed = statement.split_once("blacklist_rc").map(|(_, rest)| (rest, true));
        let Some((rest, is_list)) = listed.or(statement.split_once("override_rc").map(|(_, rest)| (rest, false)))
        else {
            continue;
        };
        for found in entry.captures_iter(rest.trim_start_matches(['\'', '"'])) {
            let pattern = (1..=5).find_map(|group| found.get(group)).map_or("", |it| it.as_str());
            spared.retain(|(earlier, _)| *earlier != pattern);
            spared.push((pattern, is_list || found.get(6).is_some_and(|value| value.as_str() == "0")));
        }
    }
    // An expression that only Perl understands gives no warning.
    let patterns: Vec<Regex> = spared.iter().filter(|it| it.1).filter_map(|it| Regex::new(it.0).ok()).collect();
    units.iter().filter(|unit| patterns.iter().any(|pattern| pattern.is_match(unit))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_usual_spelling_spares_its_unit() {
        let units = ["redis-server.service", "nginx.service"].map(str::to_owned);
        for (settings, is_spared) in [
            ("$nrconf{override_rc}{qr(^redis)} = 0;", true),
            ("$nrconf{override_rc}->{qr/^redis-server\\.service$/} = 0;", true),
            ("$nrconf{'override_rc'}{'^redis'}=0;", true),
            (
                "$nrconf{override_rc} = {\n  # qr(^nginx) => 0,\n  qr(^(redis|valkey)) => 0,\n  qr(^nginx) => 1,\n};",
                true,
            ),
            ("push(@{$nrconf{blacklist_rc}}, qr(^redis));", true),
            ("$nrconf{override_rc}{qr(^redis)} = 0;\n$nrconf{override_rc}{qr(^redis)} = 1;", false),
            ("#$nrconf{override_rc}{qr(^redis)} = 0;", false),
            ("$nrconf{blacklist} = [qr(redis)];", false),
        ] {
            assert_eq!(spared_among(settings, &units), Vec::from_iter(is_spared.then_some(&units[0])), "{settings}");
        }
    }
}
