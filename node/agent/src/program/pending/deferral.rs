//! Puts a look off while the agent's own patch works. The look would slow the patch, and be outdated at once.

use std::sync::Arc;

use tokio::sync::{Notify, watch};
use tokio::time::timeout;

use super::changes::{LONGEST_DELAY, QUIET};

/// Knows whether a patch works, and whether a query waits for a look.
#[derive(Debug, Clone)]
pub(super) struct Deferral {
    is_patching: watch::Receiver<bool>,
    query: Arc<Notify>,
}

impl Deferral {
    pub fn new(is_patching: watch::Receiver<bool>) -> Self {
        Self { is_patching, query: Arc::default() }
    }

    /// Ends the present wait, or else the next one.
    pub fn end_for_query(&self) {
        self.query.notify_one();
    }

    /// Completes at once if no patch works, and otherwise when the patch has paused.
    pub async fn until_look_is_due(&self) {
        let mut is_patching = self.is_patching.clone();
        let has_paused = async {
            let mut works = *is_patching.borrow();
            while works {
                let _ = is_patching.wait_for(|works| !works).await;
                works = matches!(timeout(QUIET, is_patching.wait_for(|works| *works)).await, Ok(Ok(_)));
            }
        };
        tokio::select! {
            // ORDER: a query's notice must not stay for a later wait.
            biased;
            () = self.query.notified() => {}
            _ = timeout(LONGEST_DELAY, has_paused) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::{Instant, sleep};

    use super::*;

    /// The seconds until a look is due. The patch begins or pauses after each of `switches`, in seconds.
    async fn seconds_until_due(works_at_first: bool, switches: &[u64], query_at: Option<u64>) -> u64 {
        let is_patching = watch::Sender::new(works_at_first);
        let (deferral, began) = (Deferral::new(is_patching.subscribe()), Instant::now());
        let events = async {
            for seconds in switches {
                sleep(Duration::from_secs(*seconds)).await;
                is_patching.send_modify(|works| *works = !*works);
            }
            if let Some(seconds) = query_at {
                sleep(Duration::from_secs(seconds)).await;
                deferral.end_for_query();
            }
            std::future::pending().await
        };
        tokio::select! {
            () = deferral.until_look_is_due() => began.elapsed().as_secs(),
            () = events => unreachable!(),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn look_waits_for_a_pause_of_the_patch_a_query_or_its_limit() {
        assert_eq!(seconds_until_due(false, &[], None).await, 0);
        assert_eq!(seconds_until_due(true, &[10], None).await, 12);
        assert_eq!(seconds_until_due(true, &[10, 1, 10], None).await, 23);
        assert_eq!(seconds_until_due(true, &[], Some(7)).await, 7);
        assert_eq!(seconds_until_due(true, &[], None).await, 300);
    }
}
