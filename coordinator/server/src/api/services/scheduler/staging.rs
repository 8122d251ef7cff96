//! Asks the machines of a followed schedule which versions they run, and logs what has changed. A version's age begins with that entry.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rollcall_ident::{NodeName, ScheduleName};
use rollcall_proto::v1;
use rollcall_rollout::{Node, PatchedVersion, Proposal, ScheduleVerb, StagingRecord, State};
use tokio::time::{Instant, sleep};
use tonic::Status;

use super::{Scheduler, WRITE_TIMEOUT};
use crate::api::services::current_scans::await_scans;
use crate::consensus::raft::Consensus;
use crate::messages::convert::parse_package_names;

/// BOUND: the pause before each survey, and its share for each machine. A patch changes one machine after the other.
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
const PAUSE_FOR_MACHINE: Duration = Duration::from_millis(200);

/// BOUND: the versions of one entry, and of one staging.
const MAX_IN_ENTRY: usize = 1_000;
const MAX_VERSIONS: usize = 100_000;

/// The versions on the machines that have answered, each with whether one of them uses it.
type Found = BTreeMap<PatchedVersion, bool>;

/// What a survey finds beside the versions.
#[derive(Debug, Default)]
pub(super) struct Survey {
    /// A machine that is in service, and has not named its versions.
    pub silent: Option<NodeName>,
    /// The platforms and names of the packages whose phased update has not reached a machine.
    pub phased: BTreeSet<(String, String)>,
}

impl Scheduler {
    /// Surveys the machines after each of their changes. It ends only with an error.
    pub(super) async fn watch_staging(&self, consensus: &Consensus, name: &ScheduleName) -> Result<(), Status> {
        let changed_at = |state: &State| Some(state.schedules().get(name)?.as_staging.as_ref()?.changed_at);
        let mut applied = consensus.applied();
        let mut pause = SHORTEST_PAUSE;
        loop {
            sleep(pause).await;
            let state = consensus.state().state;
            let surveyed = changed_at(&state);
            let silent = self.survey_staging(consensus, name).await?.silent;
            // An agent that is away or too old changes its record when that ends.
            let can_answer = |node: &&Node| node.session().is_some() && !node.ignores_staging();
            if let Some(node) = silent.and_then(|silent| state.node_named(&silent)).filter(can_answer) {
                return Err(Status::unavailable(format!("{} has not named its versions", node.name)));
            }
            let machine_count =
                state.schedules().get(name).map_or(0, |staging| staging.staging_machines(&state).count());
            pause = SHORTEST_PAUSE.max(PAUSE_FOR_MACHINE * u32::try_from(machine_count).unwrap_or(u32::MAX));
            if !applied.wait_until(|state| changed_at(state) != surveyed).await {
                return Ok(());
            }
        }
    }

    /// Brings the record up to date.
    pub(super) async fn survey_staging(&self, consensus: &Consensus, name: &ScheduleName) -> Result<Survey, Status> {
        let state = consensus.state().state;
        let Some(staging) = state.schedules().get(name) else { return Ok(Survey::default()) };
        let (out, in_service): (Vec<&Node>, Vec<&Node>) =
            staging.staging_machines(&state).partition(|node| node.out.is_some());
        let asked = in_service.iter().filter(|node| node.session().is_some() && !node.ignores_staging());
        let installed = Some(v1::InstalledQuery { no_restart: staging.spec.patch.rules.not_restarted.clone() });
        let query = v1::UpdatesQuery { installed, ..v1::UpdatesQuery::default() };
        let mut answers = await_scans(&self.api, &self.sessions, query, asked.map(|node| node.id).collect()).await?;
        let mut found = Found::new();
        let mut survey = Survey::default();
        for node in in_service {
            let list =
                answers.remove(&node.id).and_then(|answer| answer.updates).filter(|list| !list.installed.is_empty());
            match list.zip(node.task_support.as_ref()) {
                Some((list, support)) => {
                    let phased = list.packages.into_iter().filter(|row| row.status == "phased");
                    survey.phased.extend(phased.map(|row| (support.platform.clone(), row.name)));
                    add_versions(&mut found, list.installed, &support.platform);
                }
                None => survey.silent = survey.silent.or_else(|| Some(node.name.clone())),
            }
        }
        if found.len() > MAX_VERSIONS {
            return Err(Status::resource_exhausted(format!(
                "the machines of {name} have more than {MAX_VERSIONS} versions"
            )));
        }
        let state = consensus.state().state;
        let Some(record) = state.schedules().get(name).and_then(|staging| staging.as_staging.as_ref()) else {
            return Ok(survey);
        };
        let (present, gone) = changes_in(record, found, survey.silent.is_none(), !out.is_empty());
        let additions = present
            .chunks(MAX_IN_ENTRY)
            .map(|part| ScheduleVerb::NoteVersions { present: part.to_vec(), gone: Vec::new() });
        let removals = gone
            .chunks(MAX_IN_ENTRY)
            .map(|part| ScheduleVerb::NoteVersions { present: Vec::new(), gone: part.to_vec() });
        // ORDER: a package without any version would count as one that staging lacks.
        for note in Vec::from_iter(additions.chain(removals)) {
            self.api.commit(Proposal::internal(note.on(name)), Instant::now() + WRITE_TIMEOUT).await?;
        }
        Ok(survey)
    }
}

fn add_versions(found: &mut Found, installed: Vec<v1::InstalledVersion>, platform: &str) {
    for v1::InstalledVersion { name, version, in_use } in installed {
        if parse_package_names(&[name.clone(), version.clone()]).is_ok() {
            *found.entry(PatchedVersion { name, version, platform: platform.to_owned() }).or_default() |= in_use;
        }
    }
}

/// The versions that the record has otherwise, and those that it must lose. Without all answers, a version may run elsewhere.
fn changes_in(
    record: &StagingRecord,
    mut found: Found,
    has_all_answers: bool,
    has_machine_out: bool,
) -> (Vec<(PatchedVersion, bool)>, Vec<PatchedVersion>) {
    let packages: BTreeSet<(String, String)> =
        found.keys().map(|version| (version.name.clone(), version.platform.clone())).collect();
    let mut gone =
        Vec::from_iter(record.versions.keys().filter(|known| has_all_answers && !found.contains_key(known)).cloned());
    // A package that only a machine under repair has must not pass as one that staging lacks.
    let is_only_there = |known: &mut PatchedVersion| {
        has_machine_out && !packages.contains(&(known.name.clone(), known.platform.clone()))
    };
    found.extend(gone.extract_if(.., is_only_there).map(|known| (known, false)));
    found.retain(|version, is_in_use| match record.versions.get(version) {
        None => true,
        Some(since) => since.is_some() != *is_in_use && (*is_in_use || has_all_answers),
    });
    (found.into_iter().collect(), gone)
}

#[cfg(test)]
mod tests {
    use rollcall_ident::WallTime;

    use super::*;

    fn version(text: &str) -> PatchedVersion {
        let (name, version) = text.split_once('=').unwrap();
        PatchedVersion { name: name.to_owned(), version: version.to_owned(), platform: "debian-13/amd64".to_owned() }
    }

    #[test]
    fn record_loses_a_version_only_if_no_machine_can_have_it() {
        let mut record = StagingRecord::default();
        record.versions =
            ["bash=1", "libssl3=1", "php=1"].map(|text| (version(text), Some(WallTime(5)))).into_iter().collect();
        let changes = |has_all_answers, has_machine_out| {
            let found = [(version("bash=1"), true), (version("libssl3=2"), false)].into();
            changes_in(&record, found, has_all_answers, has_machine_out)
        };
        let new = (version("libssl3=2"), false);
        assert_eq!(changes(true, false), (vec![new.clone()], vec![version("libssl3=1"), version("php=1")]));
        assert_eq!(changes(false, false), (vec![new.clone()], Vec::new()));
        assert_eq!(changes(true, true), (vec![new, (version("php=1"), false)], vec![version("libssl3=1")]));
    }
}
