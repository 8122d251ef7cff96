//! The findings of `doctor`.

use std::collections::BTreeMap;

use rollcall_ident::StableSort as _;
use rollcall_proto::v1;
use serde::Serialize;

use super::advice::AdviceView;
use super::common::empty_as_none;

/// What the checks found.
#[derive(Debug, Serialize)]
pub struct DoctorView {
    /// How many checks were made.
    pub checks: u32,
    /// How many peers were checked.
    pub peers_asked: u32,
    /// Worst first. Empty if no problem was found.
    pub findings: Vec<FindingView>,
    /// Each peer's id with its host, by id.
    #[serde(skip)]
    pub peer_labels: BTreeMap<String, String>,
}

/// One problem.
#[derive(Debug, Serialize)]
pub struct FindingView {
    /// `error`, `warning` or `note`.
    pub severity: String,
    /// The check's name.
    pub check: String,
    /// `peer 3`, `node redis-1`, `group redis.default`, `state`.
    pub subject: String,
    pub text: String,
    /// The advice as one sentence.
    pub advice: Option<String>,
    /// The suggested fixes, best first.
    pub advice_list: Vec<AdviceView>,
}

impl From<v1::DoctorResponse> for DoctorView {
    fn from(response: v1::DoctorResponse) -> Self {
        let mut findings: Vec<_> = response.findings.into_iter().map(FindingView::from).collect();
        findings.stable_sort_by_key(|finding| (!finding.is_error(), finding.is_note()));
        Self { checks: response.checks, peers_asked: response.peers_asked, findings, peer_labels: BTreeMap::new() }
    }
}

impl From<v1::Finding> for FindingView {
    fn from(finding: v1::Finding) -> Self {
        Self {
            severity: finding.severity,
            check: finding.check,
            subject: finding.subject,
            text: finding.text,
            advice: empty_as_none(finding.advice),
            advice_list: finding.advice_list.into_iter().map(AdviceView::from).collect(),
        }
    }
}

impl DoctorView {
    /// How many findings are errors.
    pub fn error_count(&self) -> usize {
        self.findings.iter().filter(|finding| finding.is_error()).count()
    }
}

impl FindingView {
    /// Whether it only informs.
    pub fn is_note(&self) -> bool {
        self.severity == "note"
    }

    /// Whether it is an error and not only a warning.
    pub fn is_error(&self) -> bool {
        self.severity == "error"
    }
}
