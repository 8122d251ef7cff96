//! Answers the queries for updates that need the machine's sources: a refresh, and the look-up of a CVE.

use std::time::Duration;

use rollcall_ident::mask_secrets;
use rollcall_packages::{CveAnswer, Finding, Verdict};
use rollcall_proto::v1;
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::Scans;
use super::list::MAX_UNITS;
use super::summary::packages_of_groups;
use crate::duties::roster::Services;
use crate::tools::package_worker::{Question, ask};

/// BOUND: the time for the whole answer. The peer waits a little longer.
const LIMIT: Duration = Duration::from_secs(300);

/// BOUND: these let the answer fit into one message.
const MAX_ITEMS: usize = 100;
const MAX_TEXT_CHARS: usize = 300;

impl Scans {
    /// `turn` keeps other queries from using the package manager meanwhile.
    ///
    /// # Errors
    /// Why there is no answer.
    pub async fn ask_sources(
        mut self,
        query: &v1::UpdatesQuery,
        refreshes: bool,
        services: &Services,
        turn: &Mutex<()>,
    ) -> Result<v1::UpdateList, String> {
        let answer = async {
            let turn = turn.lock().await;
            let mut problems: Vec<String> = Vec::new();
            if refreshes {
                problems = ask(Question::Refresh(self.folders.clone()), LIMIT).await.unwrap_or_else(|why| vec![why]);
            }
            let mut cve = None;
            if !query.cve.is_empty() {
                cve = Some(cve_answer(
                    ask(Question::Cve(self.folders.clone(), query.cve.clone()), LIMIT).await?,
                    services,
                ));
            }
            drop(turn);
            let (found, context) = self.next(true).await?;
            let mut list = self.list_of(&found, &context, query, services)?;
            if cve.is_some() {
                list = v1::UpdateList { counts: list.counts, cve, ..v1::UpdateList::default() };
            }
            list.refresh_problems = problems.iter().take(MAX_ITEMS).map(|problem| short(problem)).collect();
            Ok(list)
        };
        let too_slow =
            |_| Err(format!("its sources or its package manager did not answer within {} s", LIMIT.as_secs()));
        timeout(LIMIT, answer).await.unwrap_or_else(too_slow)
    }
}

fn cve_answer(CveAnswer { verdict, findings, cause }: CveAnswer, services: &Services) -> v1::CveAnswer {
    let groups = packages_of_groups(services);
    let finding = |Finding { verdict, source, packages, installed, offered, units, evidence }| {
        let owner = groups.iter().find(|(_, names)| names.iter().any(|name| packages.contains(name)));
        v1::CveFinding {
            verdict: name_of(verdict),
            source,
            installed,
            offered,
            units: units.into_iter().take(MAX_UNITS).collect(),
            evidence: short(&evidence),
            group: owner.map(|(group, _)| group.clone()).unwrap_or_default(),
        }
    };
    v1::CveAnswer {
        verdict: name_of(verdict),
        findings: findings.into_iter().take(MAX_ITEMS).map(finding).collect(),
        cause: short(&cause.unwrap_or_default()),
    }
}

fn name_of(verdict: Verdict) -> String {
    match verdict {
        Verdict::Lacking => "lacking",
        Verdict::OldRunning => "old_running",
        Verdict::Unknown => "unknown",
        Verdict::Fixed => "fixed",
    }
    .to_owned()
}

/// A source's address may have a password.
fn short(text: &str) -> String {
    mask_secrets(text).chars().take(MAX_TEXT_CHARS).collect()
}
