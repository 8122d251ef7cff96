//! Which machines have the fix of a CVE.

use rollcall_ident::{StableSort as _, escape_controls};

use super::{NONE, folded, or_none, some_of};
use crate::display::output::{Page, Tone, View, cell, table};
use crate::display::view::CveView;

/// The worst first.
const VERDICTS: [(&str, Tone); 4] =
    [("lacking", Tone::Bad), ("old_running", Tone::Warning), ("unknown", Tone::Warning), ("fixed", Tone::Good)];

impl View for CveView<'_> {
    /// The table, and then the line behind each of its verdicts. A mention need not be a fix, so a person should see it.
    fn to_table(&self, page: &Page) -> String {
        if self.machines.is_empty() {
            return "no node has joined".to_owned();
        }
        let mut entries = Vec::new();
        let mut evidence: Vec<String> = Vec::new();
        for machine in &self.machines {
            let key = self.is_by_machine.then_some(machine.node_name);
            let findings = machine.decisive_findings().map(Some).chain(machine.cause.as_ref().map(|_| None));
            entries.extend(findings.map(|finding| (machine.node_name, (key, machine.verdict, finding))));
            for finding in machine.decisive_findings() {
                let line = format!("{}: {}", finding.source, finding.evidence.trim_start_matches(['*', '-', '+', ' ']));
                evidence.extend((!evidence.contains(&line)).then_some(line));
            }
        }
        let place_of = |verdict: &str| VERDICTS.iter().position(|(name, _)| *name == verdict).unwrap_or(0);
        let mut rows = folded(entries.into_iter());
        if !self.is_by_machine {
            rows.stable_sort_by_key(|(_, (_, verdict, _))| place_of(verdict));
        }
        let rows = rows.into_iter().map(|(nodes, (_, verdict, finding))| {
            let units = finding.map(|finding| finding.units.join(" ")).filter(|units| !units.is_empty());
            [
                cell(verdict, VERDICTS[place_of(verdict)].1),
                cell(finding.map_or(NONE, |finding| finding.source), Tone::Plain),
                cell(finding.map_or(NONE, |finding| finding.installed), Tone::Plain),
                cell(or_none(finding.and_then(|finding| finding.fixed_in)), Tone::Plain),
                cell(
                    some_of(page, &nodes, ", ") + &units.map(|units| format!(": {units}")).unwrap_or_default(),
                    Tone::Plain,
                ),
            ]
        });
        let table =
            table(page, ["VERDICT", "PACKAGE", "INSTALLED", "FIXED IN", "MACHINES"], &["INSTALLED", "FIXED IN"], rows);
        let causes = self.machines.iter().filter_map(|machine| Some((machine.node_name, machine.cause.as_ref()?)));
        let causes = folded(causes)
            .into_iter()
            .map(|(nodes, cause)| format!("unknown for {}: {cause}", some_of(page, &nodes, ", ")));
        let lines = evidence.into_iter().chain(causes).map(|line| escape_controls(&line).into_owned());
        format!("{table}\n\n{}", Vec::from_iter(lines).join("\n"))
    }
}
