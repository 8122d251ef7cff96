//! Makes Alertmanager's silences match the state's.
//!
//! CRASH: the ids are only in this leader's memory. A new leader makes its own silences, and then expires all others of
//! this cluster. Without a leader, each ends with its lease.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use rollcall_ident::{ClusterTime, Millis, StableSort as _, WallTime, mask_secrets};
use rollcall_rollout::{AlertCommand, Map, Silence, SilenceStage, State};
use tokio::time::{Instant, timeout_at};

use super::api::{Alertmanager, READ_TIMEOUT, SilenceText, StoredSilence};
use super::text::digest_of;
use super::wanted::{Turn, matchers_of};
use super::{Alertmanagers, author_of, log};
use crate::consensus::raft::{Consensus, View};
use crate::duties::outbound::Failed;
use crate::messages::matcher::Matcher;

/// How far ahead a silence ends at most.
const LEASE: Millis = Millis::from_secs(120);

/// A lease is renewed when this much of it has passed.
const RENEWAL_AFTER: Millis = Millis::from_secs(30);

/// How far a silence's end may be from the wanted one. Alertmanager states its time in whole seconds.
const TOLERANCE: Millis = Millis::from_secs(1);

/// How often each silence is looked up. An Alertmanager that crashes loses its recent ones.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The pause after a failed request.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// BOUND: the turns, and the ended silences, that one round sends requests for.
const PER_ROUND: usize = 32;

/// What has become of one silence.
#[derive(Clone)]
enum Renewal {
    /// It has this id.
    InPlace(String),
    /// It stays expired for its turn.
    ExpiredByPerson,
}

/// The silences of one turn.
struct Wanted {
    comment: String,
    end: ClusterTime,
    /// Each list of matchers, with the id of its silence.
    silences: Vec<(Vec<Matcher>, Option<String>)>,
    is_awaited: bool,
    /// Why the last attempt has failed.
    problem: Option<String>,
    due: Instant,
}

/// Something that is tried until a lease has passed, after which it no longer matters.
#[derive(Clone, Copy)]
struct Chore {
    due: Instant,
    pointless_at: Instant,
}

pub(super) struct Silencer<'a> {
    consensus: &'a Consensus,
    alertmanagers: &'a Alertmanagers,
    /// The `createdBy` of this cluster's silences.
    author: String,
    /// The state's silences, as `wanted` has them.
    followed: Map<Turn, Silence>,
    wanted: BTreeMap<Turn, Wanted>,
    /// The lists whose silence a person has expired, by their turns and digests.
    expired: BTreeSet<(Turn, String)>,
    /// The silences to expire, by id.
    ended: BTreeMap<String, Chore>,
    /// The search for silences whose ids this leader does not know.
    sweep: Option<Chore>,
}

impl<'a> Silencer<'a> {
    pub fn new(consensus: &'a Consensus, alertmanagers: &'a Alertmanagers) -> Self {
        let author = author_of(consensus);
        let (followed, wanted, expired, ended) = Default::default();
        Self { consensus, alertmanagers, author, followed, wanted, expired, ended, sweep: Some(Chore::soon()) }
    }

    /// Runs until the peer stops.
    pub async fn run(&mut self) {
        let mut applied = self.consensus.applied();
        loop {
            self.follow(&applied.current().state);
            self.keep_due_turns().await;
            self.log_expired().await;
            self.expire_ended().await;
            self.sweep_if_due().await;
            let chores = self.ended.values().chain(&self.sweep).map(|chore| chore.due);
            let next = self.wanted.values().map(|wanted| wanted.due).chain(chores).min();
            let changed = applied.wait_until(|state| state.alerting().silences != self.followed);
            let is_running = match next {
                Some(next) => timeout_at(next, changed).await.unwrap_or(true),
                None => changed.await,
            };
            if !is_running {
                return;
            }
        }
    }

    /// Tries once to expire the silences, after the connection was removed.
    pub async fn expire_all(&mut self) {
        std::mem::take(&mut self.wanted).into_values().for_each(|wanted| self.end(wanted.silences));
        self.expire_ended().await;
    }

    fn follow(&mut self, state: &State) {
        let earlier = std::mem::replace(&mut self.followed, state.alerting().silences.clone());
        for (turn, before, now) in earlier.changes(&state.alerting().silences) {
            let mut known = self.wanted.remove(turn).map(|wanted| wanted.silences).unwrap_or_default();
            if let Some(silence) = now.filter(|silence| silence.stage.silences()) {
                let mut with_id = |matchers| match known.iter().position(|(other, _)| *other == matchers) {
                    Some(place) => known.swap_remove(place),
                    None => (matchers, None),
                };
                let is_wanted = |matchers: &Vec<Matcher>| {
                    let list = digest_of_list(matchers);
                    !is_logged_as_expired(state, turn, &list) && !self.expired.contains(&(*turn, list))
                };
                let lists = matchers_of(state, turn.0, &silence.scope).into_iter().filter(is_wanted);
                let silences: Vec<_> = lists.map(&mut with_id).collect();
                let is_made =
                    before.is_some() && silence.stage == SilenceStage::Held && silences.iter().all(|it| it.1.is_some());
                let wanted = Wanted {
                    comment: format!("Rollcall: {}", mask_secrets(&silence.comment)),
                    end: if let SilenceStage::Grace(end) = silence.stage { end } else { silence.latest_end },
                    silences,
                    problem: None,
                    is_awaited: silence.stage == SilenceStage::Awaited,
                    due: Instant::now() + if is_made { CHECK_INTERVAL } else { Duration::ZERO },
                };
                self.wanted.insert(*turn, wanted);
            }
            self.end(known);
        }
        self.expired.retain(|(turn, _)| self.wanted.contains_key(turn));
    }

    fn end(&mut self, silences: Vec<(Vec<Matcher>, Option<String>)>) {
        silences.into_iter().filter_map(|(_, id)| id).for_each(|id| self.end_one(id));
    }

    fn end_one(&mut self, id: String) {
        self.ended.entry(id).or_insert_with(Chore::now);
    }

    /// Makes or renews the silences that are due, those that a drain waits for first. Logs the end of such a wait.
    async fn keep_due_turns(&mut self) {
        let now = Instant::now();
        let mut due: Vec<(&Turn, &Wanted)> = self.wanted.iter().filter(|(_, wanted)| wanted.due <= now).collect();
        due.stable_sort_by_key(|(_, wanted)| (!wanted.is_awaited, wanted.due));
        due.truncate(PER_ROUND);
        let outcomes = join_all(due.into_iter().map(|(turn, wanted)| async { (*turn, self.keep(wanted).await) })).await;
        let (mut awaited, mut has_sent) = (Vec::new(), false);
        for (turn, results) in outcomes {
            let wanted = self.wanted.get_mut(&turn).expect("the turn is from this map");
            wanted.problem = results.iter().find_map(|result| result.clone().err());
            wanted.due = Instant::now() + if wanted.problem.is_some() { RETRY_PAUSE } else { CHECK_INTERVAL };
            awaited.extend(wanted.is_awaited.then_some(turn));
            has_sent |= !results.is_empty();
            for ((matchers, id), result) in std::mem::take(&mut wanted.silences).into_iter().zip(results) {
                let may_have_twin = result.as_ref().map_or(true, |(_, may_have_twin)| *may_have_twin);
                self.sweep = self.sweep.or(may_have_twin.then(Chore::soon));
                match result {
                    Ok((Renewal::InPlace(new), _)) => wanted.silences.push((matchers, Some(new))),
                    Ok((Renewal::ExpiredByPerson, _)) => drop(self.expired.insert((turn, digest_of_list(&matchers)))),
                    Err(_) => wanted.silences.push((matchers, id)),
                }
            }
        }
        let known = self.consensus.state().state.alerting().silence_failure.clone().map(|(_, problem)| problem);
        let problem = if has_sent { self.wanted.values().find_map(|it| it.problem.clone()) } else { known.clone() };
        if !awaited.is_empty() || problem.is_some() != known.is_some() {
            problem.iter().for_each(|problem| tracing::warn!(problem, "a silence can't be made"));
            log(self.consensus, AlertCommand::NoteSilences { turns: awaited, problem: problem.unwrap_or_default() })
                .await;
        }
    }

    /// Renews each of the turn's silences. Also returns whether an Alertmanager may have a copy under another id.
    async fn keep(&self, wanted: &Wanted) -> Vec<Result<(Renewal, bool), String>> {
        let left = wanted.end.since(self.consensus.cluster_time());
        let keep_one = async |(matchers, id): &(Vec<Matcher>, Option<String>)| {
            let text = SilenceText { matchers, created_by: &self.author, comment: &wanted.comment };
            let (new, has_failed_over) =
                self.alertmanagers.on_any(|alertmanager| renew(alertmanager, &text, id.as_deref(), left)).await?;
            let is_replaced = id.as_ref().is_some_and(|id| !matches!(&new, Renewal::InPlace(same) if same == id));
            Ok((new, has_failed_over || is_replaced))
        };
        let mut results = Vec::new();
        for silence in &wanted.silences {
            results.push(keep_one(silence).await);
        }
        results
    }

    async fn expire_ended(&mut self) {
        let now = Instant::now();
        let due = self.ended.iter().filter(|(_, chore)| chore.due <= now).take(PER_ROUND);
        let due: Vec<String> = due.map(|(id, _)| id.clone()).collect();
        let outcomes = join_all(due.iter().map(|id| self.alertmanagers.on_any(|one| one.expire_silence(id)))).await;
        for (id, outcome) in due.into_iter().zip(outcomes) {
            if let Some(chore) = self.ended.remove(&id).filter(|_| outcome.is_err()).and_then(Chore::again) {
                self.ended.insert(id, chore);
            }
        }
    }

    /// Finds this cluster's other silences: those of an earlier leader, and those whose answer was lost.
    async fn sweep_if_due(&mut self) {
        let now = Instant::now();
        let is_busy = self.wanted.values().any(|wanted| wanted.due <= now)
            || self.consensus.state().state.alerting().silences != self.followed;
        let Some(chore) = self.sweep.filter(|chore| chore.due <= now && !is_busy) else { return };
        let stored = self.alertmanagers.on_any(Alertmanager::silences).await;
        // A deposed leader must not expire the silences of its successor, and a new one may not have seen all turns yet.
        let (Ok((stored, _)), Some(view)) = (stored, self.read_as_leader().await) else {
            return self.sweep = chore.again();
        };
        self.follow(&view.state);
        let silences =
            || self.wanted.values().flat_map(|wanted| wanted.silences.iter().map(move |(_, id)| (wanted, id)));
        let own: BTreeSet<&String> = silences().filter_map(|(_, id)| id.as_ref()).collect();
        let unmade: BTreeSet<&String> = silences().filter(|(_, id)| id.is_none()).map(|(it, _)| &it.comment).collect();
        let others =
            stored.into_iter().filter(|it| it.created_by == self.author && !it.is_expired() && !own.contains(&it.id));
        let (needed, others): (Vec<_>, Vec<_>) = others.partition(|silence| unmade.contains(&silence.comment));
        self.sweep = chore.again().filter(|_| !needed.is_empty());
        others.into_iter().for_each(|silence| self.end_one(silence.id));
    }

    /// The latest state, unless another peer has become the leader.
    async fn read_as_leader(&self) -> Option<View> {
        let view = self.consensus.read(Instant::now() + READ_TIMEOUT).await.ok()?;
        self.consensus.leadership().borrow().is_some_and(|leadership| leadership.is_me).then_some(view)
    }

    /// Tells later leaders which silences must stay expired.
    async fn log_expired(&self) {
        let view = self.consensus.state();
        let is_unlogged = |(turn, list): &&(Turn, String)| !is_logged_as_expired(&view.state, turn, list);
        let unlogged: Vec<_> = self.expired.iter().filter(is_unlogged).take(PER_ROUND).cloned().collect();
        // It is a successor that expires the silences of a deposed leader.
        if !unlogged.is_empty() && self.read_as_leader().await.is_some() {
            log(self.consensus, AlertCommand::NoteExpired(unlogged)).await;
        }
    }
}

fn digest_of_list(matchers: &[Matcher]) -> String {
    digest_of(matchers.iter().map(Matcher::to_filter))
}

fn is_logged_as_expired(state: &State, turn: &Turn, list: &str) -> bool {
    state.alerting().expired_silences.get(turn).is_some_and(|lists| lists.contains(list))
}

impl Chore {
    fn now() -> Self {
        let now = Instant::now();
        Self { due: now, pointless_at: now + Duration::from_millis(LEASE.0) }
    }

    /// The Alertmanagers pass a silence on within this time.
    fn soon() -> Self {
        Self { due: Instant::now() + RETRY_PAUSE, ..Self::now() }
    }

    fn again(self) -> Option<Self> {
        Some(Self { due: Instant::now() + RETRY_PAUSE, ..self }).filter(|chore| chore.due < chore.pointless_at)
    }
}

/// Makes the silence, or moves its end if that is necessary. A lease that has lapsed by itself is made again.
async fn renew(
    alertmanager: &Alertmanager,
    text: &SilenceText<'_>,
    id: Option<&str>,
    left: Millis,
) -> Result<Renewal, Failed> {
    let stored = match id {
        Some(id) => alertmanager.silence(id).await?,
        None => None,
    };
    if stored.as_ref().is_some_and(StoredSilence::is_expired_by_request) {
        return Ok(Renewal::ExpiredByPerson);
    }
    let end = alertmanager.now().await?.0 + left.min(LEASE).0 + 2 * TOLERANCE.0;
    let early = if left > LEASE { RENEWAL_AFTER } else { TOLERANCE };
    match stored.filter(|stored| !stored.is_expired()) {
        Some(stored) if (end - early.0..=end + TOLERANCE.0).contains(&stored.end().0) => {
            Ok(Renewal::InPlace(stored.id))
        }
        stored => alertmanager.put_silence(text, stored.as_ref(), WallTime(end)).await.map(Renewal::InPlace),
    }
}
