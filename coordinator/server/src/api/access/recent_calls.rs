//! Remembers the people and scrapers that still read without a key while the cluster moves from open to secure.
//!
//! Only calls that were served count. A caller leaves the list when a login or a bearer key comes from its address, or
//! when it stops calling. The list is in memory, because reads must not grow the log. The state lists the writers.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use rollcall_ident::StableSort as _;
use rollcall_proto::v1;
use tokio::time::Instant;

/// BOUND: callers per peer. The one that has been silent longest makes room.
const CAPACITY: usize = 1_000;

/// Who called.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum CallerKind {
    /// A person or a program that uses the gRPC API.
    User,
    /// A reader of `/metrics`.
    Scraper,
}

impl CallerKind {
    fn remembered_for(self) -> Duration {
        match self {
            Self::User => Duration::from_hours(1),
            Self::Scraper => Duration::from_mins(10),
        }
    }
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Call {
    kind: CallerKind,
    address: IpAddr,
    had_key: bool,
}

/// The recent calls to this peer.
#[derive(Default)]
pub struct RecentCalls(Mutex<BTreeMap<Call, Instant>>);

impl RecentCalls {
    /// Records a read without a key, or with `had_key` a login or the use of a bearer key.
    pub fn record(&self, kind: CallerKind, from: Option<SocketAddr>, had_key: bool) {
        let Some(from) = from else { return };
        let call = Call { kind, address: from.ip().to_canonical(), had_key };
        let mut calls = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        calls.insert(call, Instant::now());
        if calls.len() > CAPACITY
            && let Some(oldest) = calls.iter().min_by_key(|(_, at)| **at).map(|(call, _)| call.clone())
        {
            calls.remove(&oldest);
        }
    }

    /// The calls that still count.
    pub fn list(&self) -> Vec<v1::RecentCall> {
        let mut calls = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        calls.retain(|call, at| at.elapsed() < call.kind.remembered_for());
        let listed = calls.iter().map(|(call, at)| v1::RecentCall {
            kind: call.kind.to_string(),
            address: call.address.to_string(),
            had_key: call.had_key,
            age_ms: u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX),
        });
        listed.collect()
    }
}

/// Merges the calls of all peers into the list of those who still need a key.
pub fn keyless_callers(mut calls: Vec<v1::RecentCall>) -> Vec<v1::PendingCaller> {
    calls.stable_sort_by_key(|call| (std::cmp::Reverse(call.age_ms), call.had_key));
    let latest: BTreeMap<_, _> = calls.into_iter().map(|call| ((call.kind, call.address), call.had_key)).collect();
    let callers = latest.into_iter().filter(|(_, had_key)| !had_key).map(|((kind, name), _)| {
        let advice = if kind == CallerKind::Scraper.to_string() {
            "`rollcall key create NAME --role viewer`, and scrape by HTTPS with it; or wait 10 minutes after its last scrape"
        } else {
            "`rollcall invite user NAME --role ROLE`, then `rollcall login` at that address; for a program, `rollcall key create`"
        };
        v1::PendingCaller { kind, name, advice: advice.to_owned() }
    });
    callers.collect()
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::CallerKind::{Scraper, User};
    use super::*;

    fn host(number: u16) -> Option<SocketAddr> {
        let [high, low] = number.to_be_bytes();
        Some(([127, 0, high, low], 50_000).into())
    }

    #[tokio::test(start_paused = true)]
    async fn caller_is_listed_until_it_uses_a_key_on_any_peer_or_stops_calling() {
        let [first, second] = [(); 2].map(|()| RecentCalls::default());
        let names = || -> Vec<_> {
            keyless_callers([first.list(), second.list()].concat()).into_iter().map(|caller| caller.name).collect()
        };
        first.record(User, host(1), false);
        second.record(User, host(1), false);
        first.record(Scraper, host(2), false);
        assert_eq!(names(), ["127.0.0.2", "127.0.0.1"]);
        advance(Duration::from_secs(1)).await;
        first.record(User, host(1), true);
        assert_eq!(names(), ["127.0.0.2"]);
        advance(Duration::from_mins(10)).await;
        second.record(User, host(1), false);
        assert_eq!(names(), ["127.0.0.1"]);
    }

    #[test]
    fn list_is_bounded() {
        let calls = RecentCalls::default();
        (0..CAPACITY + 5).for_each(|number| calls.record(User, host(number as u16), false));
        assert_eq!(calls.list().len(), CAPACITY);
    }
}
