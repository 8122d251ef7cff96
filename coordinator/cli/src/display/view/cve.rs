//! Which machines have the fix of a CVE.

use rollcall_ident::CveId;
use rollcall_page::{MachineUpdates, UpdateReport, csv_line};
use rollcall_proto::v1;
use serde::Serialize;

use super::common::time;

const CSV_HEADER: [&str; 9] =
    ["node", "cve", "verdict", "source", "installed", "fixed_in", "units", "evidence", "lists_refreshed_at"];

/// The answer of `rollcall updates CVE-…`.
#[derive(Debug, Serialize)]
pub struct CveView<'a> {
    pub cve: String,
    /// There are machines, and each is fixed.
    pub fixed: bool,
    pub machines: Vec<MachineCveView<'a>>,
    #[serde(skip)]
    pub is_by_machine: bool,
}

/// One machine's answer.
#[derive(Debug, Serialize)]
pub struct MachineCveView<'a> {
    pub node_id: &'a str,
    pub node_name: &'a str,
    /// `fixed`, `lacking`, `old_running` or `unknown`.
    pub verdict: &'a str,
    /// Why it is unknown.
    pub cause: Option<String>,
    pub findings: Vec<CveFindingView<'a>>,
    pub lists_refreshed_at: Option<String>,
    /// Why its package lists may lack an update.
    pub incomplete: Option<String>,
}

/// One source package that names the id, or the running kernel.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct CveFindingView<'a> {
    pub verdict: &'a str,
    pub source: &'a str,
    pub installed: &'a str,
    /// The version that it lacks.
    pub fixed_in: Option<&'a str>,
    pub units: &'a [String],
    pub evidence: &'a str,
    pub group: Option<&'a str>,
}

impl<'a> CveView<'a> {
    pub fn of(id: &CveId, report: &'a UpdateReport, is_by_machine: bool) -> Self {
        let machines: Vec<_> = report.machines().iter().map(MachineCveView::of).collect();
        let fixed = !machines.is_empty() && machines.iter().all(|machine| machine.verdict == "fixed");
        Self { cve: id.to_string(), fixed, machines, is_by_machine }
    }

    /// The header, and one line for each finding behind a machine's verdict. An unknown machine has one with its cause.
    pub fn csv(&self) -> Vec<String> {
        let mut lines = vec![csv_line(CSV_HEADER)];
        for machine in &self.machines {
            let head = [machine.node_name, &self.cve, machine.verdict];
            let refreshed_at = machine.lists_refreshed_at.as_deref().unwrap_or_default();
            let mut add =
                |fields: [&str; 5]| lines.push(csv_line(head.into_iter().chain(fields).chain([refreshed_at])));
            if let Some(cause) = &machine.cause {
                add(["", "", "", "", cause]);
            }
            for CveFindingView { source, installed, fixed_in, units, evidence, .. } in machine.decisive_findings() {
                add([source, installed, fixed_in.unwrap_or_default(), &units.join(" "), evidence]);
            }
        }
        lines
    }
}

impl<'a> MachineCveView<'a> {
    fn of(machine: &'a MachineUpdates) -> Self {
        let answer = machine.cve.as_ref();
        let verdict = answer.map_or("unknown", |answer| &answer.verdict);
        let cause = answer.map(|answer| answer.cause.clone()).or_else(|| machine.gap());
        Self {
            node_id: &machine.answer.node_id,
            node_name: &machine.answer.node_name,
            verdict,
            cause: (verdict == "unknown").then(|| cause.unwrap_or_else(|| "its agent has not looked it up".to_owned())),
            findings: answer.iter().flat_map(|answer| &answer.findings).map(CveFindingView::of).collect(),
            lists_refreshed_at: time(machine.counts.as_ref().and_then(|counts| counts.lists_refreshed_at.as_ref())),
            incomplete: machine.gap(),
        }
    }

    /// Those behind a verdict that is known.
    pub fn decisive_findings(&self) -> impl Iterator<Item = &CveFindingView<'a>> {
        self.findings.iter().filter(|finding| finding.verdict == self.verdict && self.cause.is_none())
    }
}

impl<'a> CveFindingView<'a> {
    fn of(finding: &'a v1::CveFinding) -> Self {
        let unless_empty = |text: &'a str| Some(text).filter(|text| !text.is_empty());
        Self {
            verdict: &finding.verdict,
            source: &finding.source,
            installed: &finding.installed,
            fixed_in: unless_empty(&finding.offered),
            units: &finding.units,
            evidence: &finding.evidence,
            group: unless_empty(&finding.group),
        }
    }
}
