//! The connection to Alertmanager, and the result of its test.

use crate::display::output::{Page, Tone, View, cell, key_values, millis, table};
use crate::display::view::{AlertmanagerTests, AlertmanagerView};

impl View for AlertmanagerView {
    fn to_table(&self, page: &Page) -> String {
        let mut rows: Vec<(&'static str, String)> = Vec::new();
        let mut list = |key: &'static str, values: Vec<String>, if_empty: &str| {
            let values = if values.is_empty() { vec![if_empty.to_owned()] } else { values };
            rows.extend(
                values.into_iter().enumerate().map(|(index, value)| (if index == 0 { key } else { "" }, value)),
            );
        };
        list("Alertmanager", self.urls.clone(), "none; `rollcall alertmanager connect` names one");
        if !self.urls.is_empty() {
            let trust = if self.has_private_ca { "a private CA" } else { "the CAs of the peers' systems" };
            list("Trusts", Vec::new(), trust);
            list("Credentials", Vec::new(), if self.has_credentials { "stored" } else { "none" });
        }
        list("Heartbeat", Vec::new(), self.heartbeat.as_deref().unwrap_or("none"));
        list("Minimum uptime", Vec::new(), &millis(self.min_uptime_ms));
        list("Grace", Vec::new(), &millis(self.grace_ms));
        list("Longest silence", Vec::new(), &millis(self.max_silence_ms));
        list("Machine silences", self.machine_silences.clone(), "none");
        let silences = self.silences.iter().map(|comment| {
            let mark = if self.expired_silences.contains(comment) { " (expired by a person)" } else { "" };
            format!("{comment}{mark}")
        });
        list("Silenced now", silences.collect(), "nothing");
        if let Some(problem) = &self.silence_problem {
            list("Last silence failed", Vec::new(), problem);
        }
        let groups = self.groups.iter().map(|group| match (&group.problem, group.firing.as_slice()) {
            (Some(problem), _) => format!("{}: unknown: {problem}", group.group),
            (None, []) => format!("{}: none fires", group.group),
            (None, firing) => format!("{}: {}", group.group, firing.join(", ")),
        });
        list("Alerts", groups.collect(), "not asked for, since no step waits for them");
        key_values(page, rows)
    }
}

impl View for AlertmanagerTests {
    fn to_table(&self, page: &Page) -> String {
        let rows = self.items.iter().map(|test| {
            let result = match (&test.problem, test.warnings.as_slice()) {
                (Some(problem), []) => cell(problem, Tone::Bad),
                (Some(problem), warnings) => cell(format!("{problem}; {}", warnings.join("; ")), Tone::Bad),
                (None, []) => cell("ok", Tone::Good),
                (None, warnings) => cell(format!("ok, but {}", warnings.join("; ")), Tone::Warning),
            };
            let uptime =
                if test.version.is_none() || test.lacks_uptime { "-".to_owned() } else { millis(test.uptime_ms) };
            [
                cell(&test.url, Tone::Plain),
                cell(test.version.as_deref().unwrap_or("-"), Tone::Plain),
                cell(uptime, Tone::Plain),
                result,
            ]
        });
        let table = table(page, ["ALERTMANAGER", "VERSION", "UPTIME", "RESULT"], &[], rows);
        let mut lines = vec![format!("{table}\ntried from peer {}", self.peer_id)];
        lines.extend(self.warnings.iter().map(|warning| format!("warning: {warning}")));
        lines.join("\n")
    }
}
