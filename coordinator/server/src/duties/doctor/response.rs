//! The findings of `doctor`.

use rollcall_proto::v1;
use rollcall_rollout::Finding;

use crate::duties::doctor::Diagnosis;
use crate::messages::convert::advice_list;

/// Converts the findings, worst first, and the number of checks.
pub fn diagnosis(diagnosis: Diagnosis) -> v1::DoctorResponse {
    let Diagnosis { revision, findings, checks, peers_asked, scan_time: _ } = diagnosis;
    let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    v1::DoctorResponse {
        revision: revision.0,
        findings: findings.into_iter().map(finding).collect(),
        checks: count(checks),
        peers_asked: count(peers_asked),
    }
}

fn finding(finding: Finding) -> v1::Finding {
    let Finding { severity, check, subject, text, advice } = finding;
    v1::Finding {
        severity: severity.to_string(),
        check: check.to_owned(),
        subject: subject.to_string(),
        text,
        advice: advice.to_string(),
        advice_list: advice_list(&advice),
    }
}
