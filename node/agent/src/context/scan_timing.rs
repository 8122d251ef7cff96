//! Fits the scans for pending updates around the agent's own patch.
//!
//! A scan during the patch's work would slow it, and be outdated at once. But a schedule's result takes from the last report
//! whether a security update remains, so that report must reach the cluster before the machine counts as done. If the scan
//! takes too long, the agent reports that the updates are unknown.

use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::timeout;

/// The pause after which a patch's work counts as over. The cluster's next order comes sooner.
const PAUSE: Duration = Duration::from_secs(2);

/// BOUND: how long a scan waits for a patch, and a patch for a scan.
const PATIENCE: Duration = Duration::from_secs(30);

/// BOUND: how long a patch then waits for the cluster to confirm that the updates are unknown.
const CONFIRMATION_LIMIT: Duration = Duration::from_secs(5);

/// What the patch and the scans know of each other.
#[derive(Debug, Default)]
pub struct ScanTiming {
    is_patching: watch::Sender<bool>,
    is_report_outdated: watch::Sender<bool>,
    /// The calls of `until_reported` that have not ended.
    waiter_count: watch::Sender<usize>,
    request: Notify,
    overdue: Notify,
}

/// Counts as a waiter until it is dropped.
struct Waiter<'a>(&'a watch::Sender<usize>);

impl<'a> Waiter<'a> {
    fn new(count: &'a watch::Sender<usize>) -> Self {
        count.send_modify(|count| *count += 1);
        Self(count)
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count -= 1);
    }
}

impl ScanTiming {
    /// Says whether the agent downloads, installs or restarts for a patch.
    pub fn set_patching(&self, is_patching: bool) {
        self.is_patching.send_replace(is_patching);
    }

    /// Says whether the machine has changed since the scan that the cluster has confirmed.
    pub fn set_report_outdated(&self, is_outdated: bool) {
        self.is_report_outdated.send_replace(is_outdated);
    }

    /// Ends the wait of the scan that is due, or else that of the next one.
    pub fn request_scan(&self) {
        self.request.notify_one();
    }

    /// Completes at once if no patch works, and otherwise when the patch has paused or waits for a report.
    pub async fn until_scan_is_due(&self) {
        let mut is_patching = self.is_patching.subscribe();
        let mut waiter_count = self.waiter_count.subscribe();
        let has_paused = async {
            let mut works = *is_patching.borrow();
            while works {
                let _ = is_patching.wait_for(|works| !works).await;
                works = timeout(PAUSE, is_patching.wait_for(|works| *works)).await.is_ok();
            }
        };
        tokio::select! {
            // ORDER: a request must not stay for a later wait.
            biased;
            () = self.request.notified() => {}
            _ = waiter_count.wait_for(|count| *count > 0) => {}
            _ = timeout(PATIENCE, has_paused) => {}
        }
    }

    /// Completes when the cluster has a report of the machine as it is now. Meanwhile, no scan waits for the patch.
    pub async fn until_reported(&self) {
        let mut is_outdated = self.is_report_outdated.subscribe();
        let _waiter = Waiter::new(&self.waiter_count);
        if timeout(PATIENCE, is_outdated.wait_for(|is_outdated| !is_outdated)).await.is_err() {
            self.overdue.notify_one();
            let _ = timeout(CONFIRMATION_LIMIT, is_outdated.wait_for(|is_outdated| !is_outdated)).await;
        }
    }

    /// Completes when a patch stops waiting for the scan.
    pub async fn until_scan_is_overdue(&self) {
        self.overdue.notified().await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    type Event = fn(&ScanTiming);

    const BEGIN: Event = |timing| timing.set_patching(true);
    const END: Event = |timing| timing.set_patching(false);
    const CHANGE: Event = |timing| timing.set_report_outdated(true);
    const REPORT: Event = |timing| timing.set_report_outdated(false);

    /// The seconds that `wait` takes. Each event follows the one before by its seconds.
    async fn seconds_of(wait: impl AsyncFn(&ScanTiming), first: Event, events: &[(u64, Event)]) -> u64 {
        let (timing, began) = (ScanTiming::default(), Instant::now());
        first(&timing);
        let happen = async {
            for (seconds, event) in events {
                sleep(Duration::from_secs(*seconds)).await;
                event(&timing);
            }
            std::future::pending().await
        };
        tokio::select! {
            () = wait(&timing) => began.elapsed().as_secs(),
            () = happen => unreachable!(),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn scan_waits_for_a_pause_of_the_patch_a_request_or_its_limit() {
        let wait = ScanTiming::until_scan_is_due;
        assert_eq!(seconds_of(wait, END, &[]).await, 0);
        assert_eq!(seconds_of(wait, BEGIN, &[(10, END)]).await, 12);
        assert_eq!(seconds_of(wait, BEGIN, &[(10, END), (1, BEGIN), (10, END)]).await, 23);
        assert_eq!(seconds_of(wait, BEGIN, &[(7, ScanTiming::request_scan)]).await, 7);
        assert_eq!(seconds_of(wait, BEGIN, &[]).await, 30);
    }

    #[tokio::test(start_paused = true)]
    async fn patch_waits_for_an_outdated_report_up_to_its_limit() {
        let wait = ScanTiming::until_reported;
        assert_eq!(seconds_of(wait, REPORT, &[]).await, 0);
        assert_eq!(seconds_of(wait, CHANGE, &[(3, REPORT)]).await, 3);
        assert_eq!(seconds_of(wait, CHANGE, &[]).await, 35);
    }

    #[tokio::test(start_paused = true)]
    async fn patch_goes_on_once_an_overdue_scan_is_reported() {
        let both = async |timing: &ScanTiming| {
            let report = async {
                timeout(PATIENCE * 2, timing.until_scan_is_overdue()).await.unwrap();
                sleep(Duration::from_secs(1)).await;
                REPORT(timing);
            };
            tokio::join!(report, timing.until_reported());
        };
        assert_eq!(seconds_of(both, CHANGE, &[]).await, 31);
    }

    #[tokio::test(start_paused = true)]
    async fn patch_and_scan_do_not_wait_for_each_other() {
        let scan = async |timing: &ScanTiming| {
            timing.until_scan_is_due().await;
            // The machine has changed during the first scan.
            timing.until_scan_is_due().await;
            REPORT(timing);
        };
        let both = async |timing: &ScanTiming| {
            CHANGE(timing);
            tokio::join!(scan(timing), timing.until_reported());
        };
        assert_eq!(seconds_of(both, BEGIN, &[]).await, 0);
    }

    #[tokio::test(start_paused = true)]
    async fn scan_waits_for_the_patch_again_after_the_report() {
        let in_turn = async |timing: &ScanTiming| {
            CHANGE(timing);
            timing.until_reported().await;
            timing.until_scan_is_due().await;
        };
        assert_eq!(seconds_of(in_turn, BEGIN, &[(3, REPORT), (10, END)]).await, 15);
    }
}
