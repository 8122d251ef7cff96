//! `doctor`'s checks of the peers' keys and certificates.

use rollcall_ident::{Millis, PeerId, WallTime};
use rollcall_rollout::{Finding, Severity, State};

use crate::raft::{Examined, KeyReport};

/// The number of checks in this file.
pub(super) const CHECKS: usize = 3;

/// Automatic renewal usually happens a month ahead, so a certificate this close to its end has missed it.
const EXPIRY_WARNING: Millis = Millis::from_secs(14 * 86_400);

/// Runs all checks. `members` are Raft's.
pub(super) fn findings(state: &State, members: &[Examined], now: WallTime) -> Vec<Finding> {
    let reports = || members.iter().filter_map(|member| Some((member.peer, member.keys?)));
    let is_anywhere = reports().any(|(_, report)| report.has_ca_key);
    let enrolled = &state.access().peer_keys;
    let lacking = reports().filter(|(peer, report)| enrolled.contains_key(peer) && !report.has_ca_key);
    let outside = enrolled.keys().filter(|peer| members.iter().all(|member| member.peer != **peer));
    lacking
        .map(|(peer, _)| ca_key_missing(peer, is_anywhere))
        .chain(outside.map(|peer| join_unfinished(*peer)))
        .chain(reports().filter_map(|(peer, report)| http_certificate(peer, report, now)))
        .collect()
}

fn finding(severity: Severity, check: &'static str, peer: PeerId, text: &str, advice: &str) -> Finding {
    Finding { severity, check, subject: format!("peer {peer}"), text: text.to_owned(), advice: advice.to_owned() }
}

fn ca_key_missing(peer: PeerId, is_anywhere: bool) -> Finding {
    let advice = if is_anywhere {
        "it fetches the key from another peer by itself; check its disk and its network"
    } else {
        "no peer that answers has it; start the other peers, or use `rollcall cluster recover --ca-key FILE`"
    };
    let text = "it lacks the current CA key, so it can't sign certificates, and clients don't trust it";
    finding(Severity::Error, "ca_key_missing", peer, text, advice)
}

fn join_unfinished(peer: PeerId) -> Finding {
    let advice =
        format!("repeat `rollcall-coordinator join` on its machine, or run `rollcall cluster remove-peer {peer}`");
    finding(Severity::Warning, "peer_join_unfinished", peer, "its key is registered, but it isn't a member", &advice)
}

fn http_certificate(peer: PeerId, report: KeyReport, now: WallTime) -> Option<Finding> {
    let (severity, text) = match report.http_certificate_expires_at?.0.checked_sub(now.0) {
        None => (Severity::Error, String::from("the certificate of its HTTP port has expired")),
        Some(left) if left > EXPIRY_WARNING.0 => return None,
        Some(left) => {
            (Severity::Warning, format!("the certificate of its HTTP port expires in {} hours", left / 3_600_000))
        }
    };
    let advice = "replace the files that `http_cert` and `http_key` name; the peer reloads them by itself";
    Some(finding(severity, "http_certificate", peer, &text, advice))
}
