//! Judges a service by the answers of the sites that its health check names.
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

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::{Accepted, Fence, GroupName, StableSort as _};
use rollcall_steps::{GroupOrders, Health, Sequence, Stage};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::context::known_sites::ServiceSites;
use crate::context::node::NodeContext;
use crate::context::service::ServiceContext;
use crate::host::backoff::Backoff;
use crate::service::sample::{DETAIL_BYTES, Sample};
use crate::tools::site::{Answer, MAX_SITES, Site};
pub(crate) use first_answers::FirstAnswer;
use first_answers::{FirstAnswers, REDIRECT, Verdict};

/// BOUND: the wait for a first answer. A slower site is not judged.
const FIRST_LIMIT: Duration = Duration::from_secs(5);

/// BOUND: the wait for a later answer. It is longer, so that a slow site does not fail by chance.
const LATER_LIMIT: Duration = Duration::from_secs(15);

/// What a listener with TLS answers to a request without.
const BAD_REQUEST: u16 = 400;

/// How long a good answer counts in a soak. A rate limit could answer more frequent requests with 503.
const GOOD_FOR: Duration = Duration::from_secs(5);

/// Stores the first answers of all the node's services, once for each grant. It waits for a full disk, as the journal does.
pub(crate) async fn store_first_answers(node: &NodeContext, fence: Fence) {
    let _asking = node.sites.asking.lock().await;
    for ServiceSites { sites, file } in sites_of_services(node) {
        if FirstAnswers::load(&file).fence() == fence {
            continue;
        }
        let answers = ask_all(sites.into_iter().take(MAX_SITES), &[], FIRST_LIMIT).await;
        for (site, answer) in &answers {
            tracing::info!(%fence, %site, ?answer, "first answer");
        }
        update_durably(&file, |first| first.begin_turn(fence, &answers)).await;
    }
}

/// Makes the stored first answers of all the node's services strict.
pub(crate) async fn make_first_answers_strict(node: &NodeContext) {
    let _asking = node.sites.asking.lock().await;
    for ServiceSites { sites, file } in sites_of_services(node) {
        let followed = ask_all(FirstAnswers::load(&file).redirecting(), &sites, FIRST_LIMIT).await;
        update_durably(&file, |first| first.make_strict(&followed)).await;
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
        if let Some(ServiceSites { file, .. }) = node.sites.of(&group).filter(|_| is_accepted) {
            update_durably(&file, |first| first.entries.clear()).await;
        }
    }
}

/// The strict first answers of a proxy that no health check covers. It corrects the sites that turn out to need TLS,
/// which Apache may have turned on in any included file.
pub(super) async fn strict_first_answers(sites: &mut [Site]) -> Vec<FirstAnswer> {
    let mut answers = ask_all(sites.iter().take(MAX_SITES).cloned(), sites, FIRST_LIMIT).await;
    let refused = answers.iter().filter(|(_, answer)| *answer == Answer::Status(BAD_REQUEST));
    let with_tls = ask_all(Vec::from_iter(refused.map(|(site, _)| site.with_tls())), &[], FIRST_LIMIT).await;
    let needs_tls =
        |site: &Site| with_tls.iter().any(|it| it.0 == site.with_tls() && matches!(it.1, Answer::Status(_)));
    if sites.iter().any(needs_tls) {
        sites.iter_mut().filter(|site| needs_tls(site)).for_each(|site| *site = site.with_tls());
        answers = ask_all(sites.iter().take(MAX_SITES).cloned(), sites, FIRST_LIMIT).await;
    }
    for (site, answer) in &answers {
        tracing::info!(%site, ?answer, "first answer");
    }
    answers.iter().filter_map(|(site, answer)| FirstAnswer::strict(site, answer)).collect()
}

/// Asks the sites again. `known` are all that the proxy has.
pub(super) async fn later_answers(entries: &[FirstAnswer], known: &[Site]) -> Vec<(Site, Answer)> {
    let sites = |is_strict| entries.iter().filter(move |it| it.is_strict() == is_strict).map(|it| it.site.clone());
    let (strict, others): (Vec<Site>, Vec<Site>) = (sites(true).collect(), sites(false).collect());
    let (strict, others) = tokio::join!(ask_all(strict, known, LATER_LIMIT), ask_all(others, &[], LATER_LIMIT));
    [strict, others].concat()
}

/// Finds out for a plan whether any site of each service gives a page. An error or a demand for a password proves little.
pub(crate) async fn probe_sites(services: &[Arc<ServiceContext>]) {
    for context in services {
        let Some(ServiceSites { sites, .. }) = context.node.sites.of(&context.group) else { continue };
        let answers = ask_all(sites.iter().take(MAX_SITES).cloned(), &sites, FIRST_LIMIT).await;
        let gives_a_page = answers.iter().any(|(_, answer)| matches!(answer, Answer::Status(..REDIRECT)));
        if context.node.sites.note_probe(&context.group, gives_a_page) {
            // A check that hangs only delays the new status.
            let _ = tokio::time::timeout(FIRST_LIMIT, context.fresh_checks.take()).await;
        }
    }
}

fn sites_of_services(node: &NodeContext) -> Vec<ServiceSites> {
    node.sequencer.read(|sequence| sequence.members.iter().filter_map(|it| node.sites.of(&it.group)).collect())
}

async fn update_durably(file: &Path, change: impl Fn(&mut FirstAnswers)) {
    let mut backoff = Backoff::standard();
    while let Err(error) = FirstAnswers::update(file, &change) {
        tracing::error!(%error, "the turn waits for the disk");
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

/// Adds the sites' answers to the samples of one process.
#[derive(Debug, Default)]
pub(super) struct SiteChecks {
    answered_at: BTreeMap<Site, Instant>,
}

impl SiteChecks {
    /// Makes a passing sample critical if a site that is due does not answer.
    pub async fn add_to(&mut self, sample: &mut Sample, context: &ServiceContext) {
        if !matches!(sample.health, Health::Healthy | Health::Warning) {
            return;
        }
        let sites = sample.sites.clone();
        context.node.sites.set(&context.group, ServiceSites { sites, file: context.layout.site_answers() });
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
        let file = context.layout.site_answers();
        let stored = FirstAnswers::load(&file);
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
        let answers = later_answers(&due, named).await;
        if period_now() != period || FirstAnswers::load(&file) != stored {
            return None;
        }
        let mut failures = Vec::new();
        let updated = FirstAnswers::update(&file, |first| {
            for entry in &mut first.entries {
                let Some((site, answer)) = answers.iter().find(|(site, _)| *site == entry.site) else { continue };
                match entry.compare(answer) {
                    Some(failure) => failures.push((site.has_tls(), failure)),
                    // The work may still break it.
                    None if period == Period::Working => entry.verdict = Verdict::NotAsked,
                    None => _ = self.answered_at.insert(site.clone(), Instant::now()),
                }
            }
            first.entries.retain(is_kept);
        });
        if let Err(error) = updated {
            tracing::warn!(group = %context.group, %error, "can't store which sites have answered");
        }
        // A site without TLS often only redirects to the one that is broken.
        failures.stable_sort_by_key(|(has_tls, _)| !has_tls);
        Some(failures.into_iter().map(|(_, failure)| failure).collect())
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
