//! Whole peers in this process, on ephemeral loopback ports and real storage, and agents that do what they are told.
#![allow(dead_code, reason = "each test file uses its part")]
#![allow(clippy::unwrap_used, reason = "test code")]

pub mod agent;
pub mod cluster;
pub mod follow;

use std::time::Duration;

use tokio::time::{Instant, sleep};

/// BOUND: how long a condition may take to come about, on a machine that is busy with other tests.
pub const PATIENCE: Duration = Duration::from_secs(30);

/// Polls until `check` returns a value. Fails with `what` on a timeout.
pub async fn eventually<T, F: Future<Output = Option<T>>>(what: &str, mut check: impl FnMut() -> F) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(found) = check().await {
            return found;
        }
        assert!(Instant::now() < deadline, "not within {PATIENCE:?}: {what}");
        sleep(Duration::from_millis(20)).await;
    }
}

/// The wall time `time` from now.
pub fn in_time(time: Duration) -> prost_types::Timestamp {
    prost_types::Timestamp::from(std::time::SystemTime::now() + time)
}

/// Asserts a refusal's code and reason.
pub fn refused<T: std::fmt::Debug>(answer: Result<T, tonic::Status>, code: tonic::Code, why: &str) {
    let status = answer.expect_err(why);
    assert_eq!((status.code(), reason(&status).as_str()), (code, why), "{status:?}");
}

/// The reason of a status.
pub fn reason(status: &tonic::Status) -> String {
    use tonic_types::StatusExt as _;
    status.get_details_error_info().map(|info| info.reason).unwrap_or_default()
}
