//! The sites that no health check names. The comparison of the machine asks for their verdict.
//!
//! Each first answer belongs to one piece of work. What a failed patch has broken thus fails its retry, but not the
//! lock in which a person repairs something else. The answers go when the work's `served.json` does.

use std::collections::BTreeMap;

use rollcall_ident::Fence;
use serde::{Deserialize, Serialize};

use super::first_answers::{FirstAnswer, FirstAnswers};
use super::record::{SiteRecord, file_of};
use super::{FIRST_LIMIT, Judged, ask_all, judge};
use crate::context::node::NodeContext;
use crate::tools::site::{Answer, MAX_SITES, Site};

/// What a listener with TLS answers to a request without.
const BAD_REQUEST: u16 = 400;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Proxy {
    /// All its sites. A redirect may lead to any of them.
    sites: Vec<Site>,
    first_answers: Vec<FirstAnswer>,
    /// Its configuration may declare further sites.
    #[serde(default)]
    is_incomplete: bool,
}

impl Proxy {
    /// A retry keeps the sites of its first try. If that one could not list them all, the present ones count too.
    fn continue_try(&mut self, first_try: Self) {
        if first_try.is_incomplete {
            self.prefer_answers_of(first_try);
        } else {
            *self = first_try;
        }
    }

    /// Requires the answers of earlier work, except those of sites that are known to be no longer declared.
    fn require_answers_of(&mut self, mut earlier: Self) {
        if !self.is_incomplete {
            earlier.sites.clear();
            earlier.first_answers.retain(|first| self.sites.contains(&first.site));
        }
        self.prefer_answers_of(earlier);
    }

    fn prefer_answers_of(&mut self, mut earlier: Self) {
        earlier.sites.retain(|site| !self.sites.contains(site));
        self.sites.extend(earlier.sites);
        self.first_answers.retain(|own| !earlier.first_answers.iter().any(|first| first.site == own.site));
        self.first_answers.extend(earlier.first_answers);
    }
}

/// The sites that a unit's configuration declares.
#[derive(Debug, Default)]
pub(crate) struct DeclaredSites {
    pub known: Vec<Site>,
    /// Why the unit may have further ones.
    pub why_incomplete: Option<String>,
}

/// The turn for which the first answers are taken.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TurnOfWork<'a> {
    pub work: &'a str,
    /// An earlier try of this work has not got everything back.
    pub is_retry: bool,
    pub is_strict: bool,
}

/// Stores the first answers of the sites that each unit declares. A retry keeps those of its first try.
///
/// # Errors
/// They can't be stored.
pub(crate) async fn note_proxies(
    node: &NodeContext,
    turn: TurnOfWork<'_>,
    declared: BTreeMap<String, DeclaredSites>,
) -> Result<(), String> {
    let mut proxies = BTreeMap::new();
    for (unit, DeclaredSites { known: mut sites, why_incomplete }) in declared {
        let mut first = FirstAnswers::default();
        first.begin_turn(Fence::default(), &ask_and_correct(&mut sites).await);
        if turn.is_strict {
            first.make_strict(&ask_all(first.redirecting(), &sites, FIRST_LIMIT).await);
        }
        proxies.insert(unit, Proxy { sites, first_answers: first.entries, is_incomplete: why_incomplete.is_some() });
    }
    let note = |record: &mut SiteRecord| {
        for (unit, first_try) in record.proxies.remove(turn.work).filter(|_| turn.is_retry).unwrap_or_default() {
            proxies.entry(unit).or_insert_with(|| first_try.clone()).continue_try(first_try);
        }
        if !proxies.is_empty() {
            record.proxies.insert(turn.work.to_owned(), proxies);
        }
    };
    SiteRecord::update(&file_of(node), note).map_err(|error| error.to_string())
}

/// The first answers of this work, by unit.
pub(crate) fn proxies_of(node: &NodeContext, work: &str) -> BTreeMap<String, Proxy> {
    AwaitedSites::of_work(node, work).unwrap_or_default().0
}

/// Gives `work` the first answers of earlier work. A site that its proxy no longer declares is left out, and so is a proxy
/// that is down, unless it `is_required`.
///
/// # Errors
/// They can't be stored.
pub(crate) fn require_earlier_answers(
    node: &NodeContext,
    work: &str,
    earlier: BTreeMap<String, Proxy>,
    is_required: impl Fn(&String) -> bool,
) -> Result<(), String> {
    if earlier.is_empty() {
        return Ok(());
    }
    let require = |record: &mut SiteRecord| {
        let proxies = record.proxies.entry(work.to_owned()).or_default();
        for (unit, before) in earlier {
            if let Some(present) = proxies.get_mut(&unit) {
                present.require_answers_of(before);
            } else if is_required(&unit) {
                proxies.insert(unit, before);
            }
        }
    };
    SiteRecord::update(&file_of(node), require).map_err(|error| error.to_string())
}

/// Drops the first answers of work whose note is gone.
pub(crate) fn forget_proxies(node: &NodeContext, work: &str) {
    let file = file_of(node);
    if SiteRecord::load(&file).is_ok_and(|record| record.proxies.contains_key(work))
        && let Err(error) = SiteRecord::update(&file, |record| _ = record.proxies.remove(work))
    {
        tracing::warn!(work, %error, "can't drop the first answers of the sites");
    }
}

/// It corrects the sites that turn out to need TLS, which Apache may have turned on in any included file.
async fn ask_and_correct(sites: &mut [Site]) -> Vec<(Site, Answer)> {
    let mut answers = ask_all(sites.iter().take(MAX_SITES).cloned(), &[], FIRST_LIMIT).await;
    let refused = answers.iter().filter(|(_, answer)| *answer == Answer::Status(BAD_REQUEST));
    let with_tls = ask_all(Vec::from_iter(refused.map(|(site, _)| site.with_tls())), &[], FIRST_LIMIT).await;
    for (corrected, answer) in with_tls.into_iter().filter(|(_, answer)| matches!(answer, Answer::Status(_))) {
        sites.iter_mut().filter(|site| site.with_tls() == corrected).for_each(|site| *site = corrected.clone());
        answers.retain(|(site, _)| site.with_tls() != corrected);
        answers.push((corrected, answer));
    }
    for (site, answer) in &answers {
        tracing::info!(%site, ?answer, "first answer");
    }
    answers
}

/// The sites that have yet to answer in one comparison, by unit.
#[derive(Debug, Default)]
pub(crate) struct AwaitedSites(BTreeMap<String, Proxy>);

impl AwaitedSites {
    /// # Errors
    /// The record is damaged, or can't be read.
    pub fn of_work(node: &NodeContext, work: &str) -> Result<Self, String> {
        let file = file_of(node);
        let record = SiteRecord::load(&file).map_err(|why| {
            format!(
                "can't use {}: {why}. Check the sites by hand, because a retry takes them as they are",
                file.display()
            )
        });
        Ok(Self(record?.proxies.remove(work).unwrap_or_default()))
    }

    pub fn has_unit(&self, unit: &str) -> bool {
        self.0.contains_key(unit)
    }

    /// Describes the failures of each unit that has any. A site that has answered gets no further request.
    pub async fn find_failures(&mut self) -> BTreeMap<String, Vec<(Site, String)>> {
        let mut failures: BTreeMap<String, Vec<(Site, String)>> = BTreeMap::new();
        for (unit, Proxy { sites, first_answers, .. }) in &mut self.0 {
            for Judged { entry, failure } in judge(std::mem::take(first_answers), sites).await {
                if let Some(failure) = failure {
                    failures.entry(unit.clone()).or_default().push((entry.site.clone(), failure));
                    first_answers.push(entry);
                }
            }
        }
        failures
    }
}

/// FORMAT: 0.7 kept the proxies in the `served.json` of the work. This moves them into the record.
///
/// # Errors
/// They can't be stored.
pub(crate) fn take_over_proxies(
    node: &NodeContext,
    work: &str,
    proxies: BTreeMap<String, Proxy>,
) -> Result<(), String> {
    let take_over = |record: &mut SiteRecord| _ = record.proxies.insert(work.to_owned(), proxies);
    SiteRecord::update(&file_of(node), take_over).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Its sites are at these ports, and have all answered with `status`.
    fn proxy(ports: &[u16], status: u16) -> Proxy {
        let sites = Vec::from_iter(ports.iter().map(|port| Site::parse(&format!("http://127.0.0.1:{port}")).unwrap()));
        let mut first = FirstAnswers::default();
        first.begin_turn(Fence(1), &Vec::from_iter(sites.iter().map(|site| (site.clone(), Answer::Status(status)))));
        Proxy { sites, first_answers: first.entries, is_incomplete: false }
    }

    fn incomplete(proxy: Proxy) -> Proxy {
        Proxy { is_incomplete: true, ..proxy }
    }

    #[test]
    fn rollback_drops_an_earlier_site_only_if_all_present_sites_are_known() {
        let (earlier, mut present) = (proxy(&[1, 2], 200), proxy(&[1], 404));
        let mut partly_known = incomplete(present.clone());
        present.require_answers_of(earlier.clone());
        assert_eq!(present, proxy(&[1], 200));
        partly_known.require_answers_of(earlier.clone());
        assert_eq!(partly_known, incomplete(earlier));
    }

    #[test]
    fn retry_adds_the_sites_that_its_first_try_could_not_list() {
        let (first_try, mut retry) = (proxy(&[1], 200), proxy(&[1, 2], 404));
        let mut after_repair = retry.clone();
        retry.continue_try(first_try.clone());
        assert_eq!(retry, first_try);
        after_repair.continue_try(incomplete(first_try.clone()));
        assert_eq!(after_repair.first_answers, [proxy(&[2], 404).first_answers, first_try.first_answers].concat());
    }
}
