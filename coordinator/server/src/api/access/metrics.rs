//! The metrics of security.

use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric as _};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use rollcall_rollout::SecurityMode;
use tonic::Status;
use tonic_types::StatusExt as _;

use super::Guard;

/// Refused calls by reason. BOUND: reasons are constants, never a caller's text.
pub type Refusals = Family<[(&'static str, String); 1], Counter>;

impl Guard {
    /// Counts a refusal. Refusals are not logged, because anybody can cause them.
    pub fn count_refusal(&self, refusal: &Status) {
        if let Some(info) = refusal.get_details_error_info() {
            self.0.refusals.get_or_create(&[("reason", info.reason)]).inc();
        }
    }
}

impl fmt::Debug for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Guard")
    }
}

impl Collector for Guard {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let help = "Calls and enrolments that this peer's access checks refused. Labels: reason";
        self.0.refusals.encode(encoder.encode_descriptor(
            "rollcall_refused_calls",
            help,
            None,
            MetricType::Counter,
        )?)?;
        let Some(view) = self.0.peer.consensus().map(|consensus| consensus.state()) else { return Ok(()) };
        let access = view.state.access();
        let help = "1 for the cluster's security mode. Labels: mode";
        let mut modes = encoder.encode_descriptor("rollcall_security_mode", help, None, MetricType::Gauge)?;
        for mode in [SecurityMode::Open, SecurityMode::Securing, SecurityMode::Secure] {
            modes.encode_family(&[("mode", mode.to_string())])?.encode_gauge(&i64::from(mode == access.mode))?;
        }
        let Some(ca) = &access.ca else { return Ok(()) };
        let on_old_ca = access.keys.values().filter(|key| key.ca_pin != ca.pin).count() as u64;
        for (name, help, value) in [
            ("rollcall_ca_expiry_timestamp_seconds", "When the CA certificate expires", ca.expires_at.0 / 1000),
            ("rollcall_keys_on_old_ca", "Keys whose holders have not taken the current CA", on_old_ca),
        ] {
            let value = i64::try_from(value).unwrap_or(i64::MAX);
            encoder.encode_descriptor(name, help, None, MetricType::Gauge)?.encode_gauge(&value)?;
        }
        Ok(())
    }
}
