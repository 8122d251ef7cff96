//! The findings of `doctor`.

use std::collections::BTreeMap;

use rollcall_ident::{StableSort as _, escape_controls, natural_key};

use crate::display::output::{Page, Tone, View, wrap};
use crate::display::table::{counted, some_of};
use crate::display::view::{At, DoctorView, FindingView};

impl View for At<DoctorView> {
    fn to_table(&self, page: &Page) -> String {
        let doctor = &self.item;
        let mut blocks: Vec<_> = equal_findings(&doctor.findings, page)
            .iter()
            .map(|findings| finding_lines(findings, &doctor.peer_labels, page))
            .collect();
        let (errors, all) = (doctor.error_count(), doctor.findings.iter().filter(|finding| !finding.is_note()).count());
        let verdict = match (errors, all - errors) {
            (0, 0) => Tone::Good.paint("all is well"),
            (errors, warnings) => {
                let counts = [(errors, "error", Tone::Bad), (warnings, "warning", Tone::Warning)];
                let counts = counts.iter().filter(|(count, ..)| *count > 0);
                counts.map(|(count, what, tone)| tone.paint(&counted(*count, what))).collect::<Vec<_>>().join(", ")
            }
        };
        let (checks, peers) = (doctor.checks as usize, doctor.peers_asked as usize);
        blocks.push(format!("{} over {}: {verdict}", counted(checks, "check"), counted(peers, "peer")));
        blocks.join("\n\n")
    }
}

/// The kind and the name of a subject such as `node m1`.
fn split_subject(finding: &FindingView) -> Option<(&str, &str)> {
    finding.subject.split_once(' ')
}

/// The advice, with a word such as `NODE` in place of the subject's name.
fn general_advice(finding: &FindingView) -> Option<String> {
    let (advice, (kind, name)) = finding.advice.as_deref().zip(split_subject(finding))?;
    let words = advice.split(' ').map(|word| match word.trim_end_matches(['`', ',', ';']) {
        bare if bare == name => word.replacen(name, &kind.to_uppercase(), 1),
        _ => word.to_owned(),
    });
    Some(words.collect::<Vec<_>>().join(" "))
}

/// Collects the findings that differ only in their subject. `-o wide` keeps them apart.
fn equal_findings<'a>(findings: &'a [FindingView], page: &Page) -> Vec<Vec<&'a FindingView>> {
    let essence =
        |it: &'a FindingView| Some((&it.severity, &it.check, &it.text, split_subject(it)?.0, general_advice(it)));
    let mut folds: Vec<Vec<&FindingView>> = Vec::new();
    for finding in findings {
        let own = essence(finding).filter(|_| !page.is_wide);
        match folds.iter_mut().find(|fold| own.is_some() && essence(fold[0]) == own) {
            Some(fold) => fold.push(finding),
            None => folds.push(vec![finding]),
        }
    }
    folds
}

/// `node m1`, `nodes m1, m2` or `peer 17 on m2`.
fn subject_text(findings: &[&FindingView], peer_labels: &BTreeMap<String, String>, page: &Page) -> String {
    let Some((kind, _)) = split_subject(findings[0]) else { return findings[0].subject.clone() };
    let label = |name| peer_labels.get(name).filter(|_| kind == "peer").map_or(name, String::as_str);
    let mut names: Vec<&str> = findings.iter().filter_map(|it| Some(label(split_subject(it)?.1))).collect();
    names.stable_sort_by_key(|name| natural_key(name));
    names.dedup();
    format!("{kind}{} {}", if names.len() > 1 { "s" } else { "" }, some_of(page, &names, ", "))
}

fn finding_lines(findings: &[&FindingView], peer_labels: &BTreeMap<String, String>, page: &Page) -> String {
    let finding = findings[0];
    let tone = if finding.is_error() { Tone::Bad } else { Tone::Warning };
    let room = page.width.saturating_sub(2).max(20);
    let head =
        format!("{}  {}: {}", tone.paint(&finding.severity), subject_text(findings, peer_labels, page), finding.check);
    let mut lines = wrap(&head, page.width.max(20));
    lines.extend(wrap(&escape_controls(&finding.text), room).into_iter().map(|line| format!("  {line}")));
    let is_same_advice = findings.iter().all(|other| other.advice == finding.advice);
    if let Some(advice) = if is_same_advice { finding.advice.clone() } else { general_advice(finding) } {
        lines.extend(wrap(&format!("→ {advice}"), room).into_iter().map(|line| format!("  {line}")));
    }
    lines.join("\n")
}
