//! `doctor`'s checks of the peers' keys and certificates.

use rollcall_ident::{Millis, PeerId, WallTime};
use rollcall_rollout::{Advice, AdviceList, Finding, ProblemSubject, Severity, State};

use crate::consensus::raft::{Examined, KeyReport};

/// Automatic renewal usually happens a month ahead, so a certificate this close to its end has missed it.
const EXPIRY_WARNING: Millis = Millis::from_secs(14 * 86_400);

/// The input of the checks.
pub(super) struct KeyEvidence<'a> {
    pub state: &'a State,
    /// Raft's members.
    pub members: &'a [Examined],
    pub now: WallTime,
}

/// The checks, in the order of their findings.
#[rustfmt::skip]
pub(super) const CHECKS: [fn(&KeyEvidence<'_>, &mut Vec<Finding>); 3] = [
    ca_key_missing,
    peer_join_unfinished,
    http_certificate,
];

impl KeyEvidence<'_> {
    fn reports(&self) -> impl Iterator<Item = (PeerId, KeyReport)> {
        self.members.iter().filter_map(|member| Some((member.peer, member.keys?)))
    }
}

fn finding(
    severity: Severity,
    check: &'static str,
    peer: PeerId,
    text: &str,
    advice: impl Into<AdviceList>,
) -> Finding {
    Finding { severity, check, subject: ProblemSubject::Peer(peer), text: text.to_owned(), advice: advice.into() }
}

/// A peer lacks the current CA key. Severity: error.
fn ca_key_missing(evidence: &KeyEvidence<'_>, found: &mut Vec<Finding>) {
    let text = "it lacks the current CA key, so it can't sign certificates, and clients don't trust it";
    let advice = if evidence.reports().any(|(_, report)| report.has_ca_key) {
        Advice::manual("it fetches the key from another peer by itself; check its disk and its network").into()
    } else {
        Advice::manual("no peer that answers has it; start the other peers")
            .or(Advice::with_help("recover the cluster with the saved CA key", "cluster recover"))
    };
    for (peer, report) in evidence.reports() {
        if evidence.state.access().peer_keys.contains_key(&peer) && !report.has_ca_key {
            found.push(finding(Severity::Error, "ca_key_missing", peer, text, advice.clone()));
        }
    }
}

/// A peer's key is registered, but its `join` was interrupted. Severity: warning.
fn peer_join_unfinished(evidence: &KeyEvidence<'_>, found: &mut Vec<Finding>) {
    for &peer in evidence.state.access().peer_keys.keys() {
        if evidence.members.iter().all(|member| member.peer != peer) {
            let text = "its key is registered, but it isn't a member";
            let advice = Advice::manual("repeat `rollcall-coordinator join` on its machine")
                .or(Advice::run_line(format!("rollcall cluster remove-peer {peer}")));
            found.push(finding(Severity::Warning, "peer_join_unfinished", peer, text, advice));
        }
    }
}

/// A peer's `http_cert` expires within 14 days. Severity: warning; error once expired.
fn http_certificate(evidence: &KeyEvidence<'_>, found: &mut Vec<Finding>) {
    for (peer, report) in evidence.reports() {
        let Some(expires_at) = report.http_certificate_expires_at else { continue };
        let (severity, state) = match expires_at.0.checked_sub(evidence.now.0) {
            None => (Severity::Error, String::from("has expired")),
            Some(left) if left > EXPIRY_WARNING.0 => continue,
            Some(left) => (Severity::Warning, format!("expires in {} hours", left / 3_600_000)),
        };
        let text = format!("the certificate of its HTTP port {state}");
        let advice = "replace the files that `http_cert` and `http_key` name; the peer reloads them by itself";
        found.push(finding(severity, "http_certificate", peer, &text, advice));
    }
}
