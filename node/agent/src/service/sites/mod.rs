//! Judges the machine's sites: those that a health check names here, and the others in [`of_proxies`].
//!
//! Each turn of the machine takes the first answers of all its services, between the drains and the work. The
//! verification comes before the `undrain`, so it finds the sites in the same condition. A site that has stopped
//! answering makes the health check critical. The cluster learns nothing else. Only a step of a user's own release
//! may turn a page into an error below 500.
//!
//! # Invariants
//! - The first answers are on disk before the turn's work begins.
//! - A first answer stays until its site has answered after the work, or the check has stopped naming it.

mod first_answers;
mod of_proxies;
mod record;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::{Accepted, Fence, GroupName, StableSort as _};
use rollcall_steps::{GroupOrders, Health, Member, Sequence, Stage};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::context::node::NodeContext;
use crate::context::service::ServiceContext;
use crate::service::sample::{DETAIL_BYTES, Sample};
use crate::tools::site::{Answer, MAX_SITES, Site};
use first_answers::{FirstAnswer, REDIRECT, Verdict};
pub(super) use of_proxies::{
    AwaitedSites, DeclaredSites, Proxy, TurnOfWork, forget_proxies, note_proxies, proxies_of, require_earlier_answers,
    take_over_proxies,
};
use record::{SiteRecord, file_of, take_over_file_of_service};

/// BOUND: the wait for a first answer. A slower site is not judged.
const FIRST_LIMIT: Duration = Duration::from_secs(5);

/// BOUND: the wait for a later answer. It is longer, so that a slow site does not fail by chance.
const LATER_LIMIT: Duration = Duration::from_secs(15);

/// How long a good answer counts in a soak. A rate limit could answer more frequent requests with 503.
const GOOD_FOR: Duration = Duration::from_secs(5);

/// Stores the first answers of all the node's services, once for each grant. It waits for a full disk, as the journal does.
pub(crate) async fn store_first_answers(node: &NodeContext, fence: Fence) {
    let _asking = node.sites.asking.lock().await;
    let file = file_of(node);
    for (group, sites) in sites_of_services(node) {
        if SiteRecord::load_group(&file, &group).fence() == fence {
            continue;
        }
        let answers = ask_all(sites.into_iter().take(MAX_SITES), &[], FIRST_LIMIT).await;
        for (site, answer) in &answers {
            tracing::info!(%fence, %site, ?answer, "first answer");
        }
        SiteRecord::update_durably(&file, |record| record.group_mut(&group).begin_turn(fence, &answers)).await;
    }
}

/// Makes the stored first answers of all the node's services strict.
pub(crate) async fn make_first_answers_strict(node: &NodeContext) {
    let _asking = node.sites.asking.lock().await;
    let file = file_of(node);
    for (group, sites) in sites_of_services(node) {
        let followed = ask_all(SiteRecord::load_group(&file, &group).redirecting(), &sites, FIRST_LIMIT).await;
        SiteRecord::update_durably(&file, |record| record.group_mut(&group).make_strict(&followed)).await;
    }
}

/// Drops the first answers of the services whose loss is accepted, by the name of their group or their unit.
pub(super) async fn forget_accepted_sites(node: &NodeContext, accepted: &Accepted) {
    let _asking = node.sites.asking.lock().await;
    let units = node.units.lock().unwrap_or_else(std::sync::PoisonError::into_inner).clone();
    let groups: Vec<GroupName> = node.sequencer.read(|it| it.members.iter().map(|it| it.group.clone()).collect());
    for group in groups {
        let mut own_units = units.iter().filter(|(_, of)| *of == group);
        let is_accepted = accepted.has_loss(group.as_str()) || own_units.any(|(it, _)| accepted.has_loss(it.as_str()));
        if is_accepted {
            SiteRecord::update_durably(&file_of(node), |record| record.forget_group(&group)).await;
        }
    }
}

/// A first answer with its new verdict.
struct Judged {
    entry: FirstAnswer,
    failure: Option<String>,
}

/// Asks the sites again, and compares their answers with the first ones. `known` are all that the proxy has.
async fn judge(entries: Vec<FirstAnswer>, known: &[Site]) -> Vec<Judged> {
    let sites = |is_strict| entries.iter().filter(move |it| it.is_strict() == is_strict).map(|it| it.site.clone());
    let (strict, others): (Vec<Site>, Vec<Site>) = (sites(true).collect(), sites(false).collect());
    let (strict, others) = tokio::join!(ask_all(strict, known, LATER_LIMIT), ask_all(others, &[], LATER_LIMIT));
    let answers: BTreeMap<Site, Answer> = strict.into_iter().chain(others).collect();
    let compare = |mut entry: FirstAnswer| {
        let failure = answers.get(&entry.site).and_then(|answer| entry.compare(answer));
        Judged { entry, failure }
    };
    let mut judged: Vec<Judged> = entries.into_iter().map(compare).collect();
    // A site without TLS often only redirects to the one that is broken.
    judged.stable_sort_by_key(|it| !it.entry.site.has_tls());
    judged
}

/// Finds out for a plan whether any site of each service gives a page. An error or a demand for a password proves little.
pub(crate) async fn probe_sites(services: &[Arc<ServiceContext>]) {
    for context in services {
        let Some(sites) = context.node.sites.of(&context.group) else { continue };
        let answers = ask_all(sites.iter().take(MAX_SITES).cloned(), &sites, FIRST_LIMIT).await;
        let gives_a_page = answers.iter().any(|(_, answer)| matches!(answer, Answer::Status(..REDIRECT)));
        if context.node.sites.note_probe(&context.group, gives_a_page) {
            // A check that hangs only delays the new status.
            let _ = tokio::time::timeout(FIRST_LIMIT, context.fresh_checks.take()).await;
        }
    }
}

fn sites_of_services(node: &NodeContext) -> Vec<(GroupName, Vec<Site>)> {
    let with_sites = |member: &Member| Some((member.group.clone(), node.sites.of(&member.group)?));
    node.sequencer.read(|sequence| sequence.members.iter().filter_map(with_sites).collect())
}

/// Adds the sites' answers to the samples of one process.
#[derive(Debug, Default)]
pub(super) struct SiteChecks {
    answered_at: BTreeMap<Site, Instant>,
}

impl SiteChecks {
    /// Makes a passing sample critical if a site that is due does not answer.
    pub async fn add_to(&mut self, sample: &mut Sample, context: &ServiceContext) {
        take_over_file_of_service(context).await;
        if !matches!(sample.health, Health::Healthy | Health::Warning) {
            return;
        }
        context.node.sites.set(&context.group, sample.sites.clone());
        let failures = loop {
            if let Some(failures) = self.find_failures(&sample.sites, context).await {
                break failures;
            }
        };
        let detail = match &failures[..] {
            [] => return,
            [only] => only.clone(),
            [first, ..] => format!("{} sites fail: {first}", failures.len()),
        };
        sample.health = Health::Critical;
        sample.detail = detail.chars().take(DETAIL_BYTES).collect();
    }

    /// `None` if the turn has moved on during the requests, so that their answers prove nothing.
    async fn find_failures(&mut self, named: &[Site], context: &ServiceContext) -> Option<Vec<String>> {
        let file = file_of(&context.node);
        let stored = SiteRecord::load_group(&file, &context.group);
        if stored.entries.is_empty() {
            return Some(Vec::new());
        }
        let period_now =
            || context.node.sequencer.read(|sequence| Period::of(sequence, &context.group, stored.fence()));
        let period = period_now();
        let is_outdated = period == Period::Over || stored.fence() < context.node.fence.get();
        let is_kept = |entry: &FirstAnswer| match entry.verdict {
            Verdict::Passed => !is_outdated,
            Verdict::NotAsked | Verdict::Failed => period != Period::Over || named.contains(&entry.site),
        };
        let is_asked =
            |entry: &&FirstAnswer| is_kept(entry) && named.contains(&entry.site) && self.is_due(entry, period);
        let due: Vec<FirstAnswer> = stored.entries.iter().filter(is_asked).cloned().collect();
        let mut judged = judge(due, named).await;
        if period_now() != period || SiteRecord::load_group(&file, &context.group) != stored {
            return None;
        }
        for Judged { entry, .. } in judged.iter_mut().filter(|it| it.failure.is_none()) {
            if period == Period::Working {
                // The work may still break it.
                entry.verdict = Verdict::NotAsked;
            } else {
                self.answered_at.insert(entry.site.clone(), Instant::now());
            }
        }
        let updated = SiteRecord::update(&file, |record| {
            let first = record.group_mut(&context.group);
            judged.iter().for_each(|it| first.keep_verdict(&it.entry));
            first.entries.retain(is_kept);
        });
        if let Err(error) = updated {
            tracing::warn!(group = %context.group, %error, "can't store which sites have answered");
        }
        Some(judged.into_iter().filter_map(|it| it.failure).collect())
    }

    fn is_due(&self, entry: &FirstAnswer, period: Period) -> bool {
        match entry.verdict {
            Verdict::Failed => true,
            Verdict::NotAsked => period != Period::Working,
            Verdict::Passed => {
                let is_recent = self.answered_at.get(&entry.site).is_some_and(|time| time.elapsed() < GOOD_FOR);
                period == Period::Verifying && !is_recent
            }
        }
    }
}

/// Where the machine's turn is, for one service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Period {
    /// The turn may have taken down what a site needs. A restarted agent assumes this until it has orders.
    Working,
    /// The cluster waits for the service's health.
    Verifying,
    /// The machine has no turn.
    Over,
}

impl Period {
    fn of(sequence: &Sequence, group: &GroupName, fence: Fence) -> Self {
        let Some(index) = sequence.members.iter().position(|member| member.group == *group) else {
            return Self::Working;
        };
        let orders = sequence.orders_for(index);
        let has_started = sequence.members[index].state.open_step().is_some_and(|step| step.switched);
        let has_job = sequence.tasks.turn().is_some_and(|(_, turn)| turn.stage <= Stage::Act);
        let is_in_service = orders.as_ref().is_some_and(|orders| !orders.stays_drained);
        if has_started || (!has_job && orders.as_ref().is_some_and(GroupOrders::verify_passive)) {
            Self::Verifying
        } else if is_in_service && sequence.is_at_rest() && sequence.tasks.has_heard_of(fence) {
            Self::Over
        } else {
            Self::Working
        }
    }
}

/// Asks the sites side by side, and sorts the answers by site. It follows redirects to the `known` sites.
async fn ask_all(sites: impl IntoIterator<Item = Site>, known: &[Site], limit: Duration) -> Vec<(Site, Answer)> {
    let (mut requests, known) = (JoinSet::new(), Arc::<[Site]>::from(known));
    for site in sites {
        let known = Arc::clone(&known);
        requests.spawn(async move {
            let answer = site.ask(limit, &known).await;
            (site, answer)
        });
    }
    let mut answers = Vec::new();
    while let Some(ended) = requests.join_next().await {
        match ended.map_err(|error| error.try_into_panic()) {
            Ok(answer) => answers.push(answer),
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The runtime is shutting down.
            Err(Err(_)) => std::future::pending::<()>().await,
        }
    }
    answers.stable_sort_by(|(left, _), (right, _)| left.cmp(right));
    answers
}
