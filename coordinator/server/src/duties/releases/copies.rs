//! Asks the peers which files they hold, and completes their copies.

use std::collections::BTreeMap;

use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::{self, FuturesUnordered};
use rollcall_ident::PeerId;
use rollcall_rollout::StoredFile;

use super::{Failures, majority};
use crate::consensus::raft::Consensus;
use crate::consensus::storage::CopyError;

/// BOUND: the small files that are verified or copied at a time. One by one, they would cost a round trip each.
const SMALL_FILES_AT_ONCE: usize = 8;

/// Larger files go one at a time, because the deadline of a copy assumes that it has the link to itself.
const SMALL_FILE_BYTES: u64 = 1 << 20;

/// The voters, as this peer knows them.
pub fn voters(consensus: &Consensus) -> Vec<PeerId> {
    consensus.members_here().iter().filter(|member| member.voter).map(|member| member.peer).collect()
}

/// For each peer that answered, whether it holds each of the files.
pub struct Survey(BTreeMap<PeerId, Vec<bool>>);

impl Survey {
    /// The peers that answered.
    pub fn answered(&self) -> impl Iterator<Item = PeerId> {
        self.0.keys().copied()
    }

    /// The peers that hold the file with this index.
    pub fn holders(&self, index: usize) -> Vec<PeerId> {
        self.0.iter().filter(|(_, held)| held.get(index) == Some(&true)).map(|(peer, _)| *peer).collect()
    }
}

/// Asks all members, including learners and this peer, about recorded files.
pub async fn survey(consensus: &Consensus, files: &[StoredFile]) -> Survey {
    let ask = |peer| async move { Some((peer, consensus.ask_holds(peer, files.to_vec()).await.ok()?)) };
    let answers = join_all(consensus.members_here().into_iter().map(|member| ask(member.peer))).await;
    Survey(answers.into_iter().flatten().collect())
}

/// Whether a majority of the voters holds a recorded file. It does not wait for the others.
pub async fn is_on_majority(consensus: &Consensus, file: StoredFile) -> bool {
    let answers: FuturesUnordered<_> =
        voters(consensus).into_iter().map(|peer| consensus.ask_holds(peer, vec![file])).collect();
    let needed = majority(answers.len());
    let holders = answers.filter(|answer| std::future::ready(answer.as_deref() == Ok(&[true])));
    holders.take(needed).count().await == needed
}

/// Why a file is not on a majority.
#[derive(Debug)]
pub enum Shortfall {
    /// No peer that answers has it.
    NoCopy,
    /// These voters could not get it.
    Failed(Failures),
}

/// Gives each of `voters` a verified copy of each file, from any member. Returns the files, by index, that no majority of
/// them has afterwards.
pub async fn copy_to_majority(
    consensus: &Consensus,
    files: &[StoredFile],
    voters: &[PeerId],
) -> Vec<(usize, Shortfall)> {
    let survey = &survey(consensus, files).await;
    let copy = |index: usize| async move {
        Some((index, copy_file(consensus, survey, index, files[index], voters).await.err()?))
    };
    let (small, large): (Vec<_>, Vec<_>) =
        (0..files.len()).partition(|index| files[*index].size_bytes <= SMALL_FILE_BYTES);
    let results = stream::iter(small).map(copy).buffered(SMALL_FILES_AT_ONCE).chain(stream::iter(large).then(copy));
    results.filter_map(std::future::ready).collect().await
}

/// `index` is the file's place in the survey.
async fn copy_file(
    consensus: &Consensus,
    survey: &Survey,
    index: usize,
    file: StoredFile,
    voters: &[PeerId],
) -> Result<(), Shortfall> {
    let holders = survey.holders(index);
    if holders.is_empty() {
        return Err(Shortfall::NoCopy);
    }
    let complete = |peer: PeerId| {
        let (holders, answers) = (holders.clone(), survey.0.contains_key(&peer));
        async move {
            let silent = || Err(CopyError::Failed("it does not answer".to_owned()));
            let result = if answers { consensus.ask_to_complete(peer, file, holders).await } else { silent() };
            Some((peer, result.err()?))
        }
    };
    let failures: Vec<_> = join_all(voters.iter().copied().map(complete)).await.into_iter().flatten().collect();
    if voters.len() - failures.len() < majority(voters.len()) {
        return Err(Shortfall::Failed(Failures(failures)));
    }
    Ok(())
}
