//! Checks and receives an upload. Repeating one is always safe, so it needs no request id.

use std::time::Duration;

use jiff::ToSpan as _;
use jiff::civil::DateTime;
use rollcall_ident::ReleaseIdent;
use rollcall_proto::v1;
use rollcall_proto::v1::upload_request::Kind;
use rollcall_rollout::{Command, Size, Store, StoreCommand, StoreRejection, StoredFile};
use tokio::time::{Instant, timeout};
use tonic::{Code, Status, Streaming};

use crate::api::calls::{Api, Caller};
use crate::consensus::raft::{Consensus, View};
use crate::consensus::storage::{CopyError, IDLE_TIMEOUT};
use crate::duties::releases::{self, Failures, Spread};
use crate::messages::convert::store::{Offer, parse_offer, stored_release};
use crate::messages::convert::{self, FieldError};

/// BOUND: one chunk, as the API states it.
pub(super) const MAX_CHUNK_BYTES: usize = 1 << 20;

/// BOUND: the write after the transfer. It allows for an election and a retry.
pub(super) const RECORD_TIMEOUT: Duration = Duration::from_secs(15);

pub(super) const TIMESTAMP_FORMAT: &str = "%Y%m%d%H%M%S";

/// Says whether and under which ident an offer must be uploaded.
pub async fn check(
    api: &Api,
    caller: &Caller,
    request: v1::CheckUploadRequest,
) -> Result<v1::CheckUploadResponse, Status> {
    let (mut offer, consensus) = (parse_offer(request.offer)?, api.consensus()?);
    let (view, offered) = (api.read(caller, None).await?, offer.release.clone());
    let store = view.state.store();
    if offer.is_any_timestamp {
        offer.release = earlier_ident(&view, &offer)?.unwrap_or_else(|| first_free(store, &offered));
    }
    if let Some(digest) =
        store.digest_of(&offer.release).filter(|_| !offer.has_digest && store.get(&offer.release).is_none())
    {
        // Only the upload can tell whether this is the removed archive.
        offer.archive.file.digest = digest;
    }
    let mut response = v1::CheckUploadResponse { revision: view.revision.0, ..Default::default() };
    let recorded = recorded_file(caller, &view, &offer, None).await?;
    if let Some(file) = recorded
        && releases::is_on_majority(&consensus, file).await
    {
        response.stored = Some(stored_in(&view, &offer.release)?);
        return Ok(response);
    }
    let file = recorded.unwrap_or(offer.archive.file);
    releases::check_room(&consensus, file).await.map_err(|failures| not_stored(file, &failures))?;
    if offer.release != offered {
        response.free_ident = offer.release.to_string();
    }
    Ok(response)
}

/// Stores an archive, or restores the copies of a recorded one.
pub async fn receive(
    api: &Api,
    caller: Caller,
    mut messages: Streaming<v1::UploadRequest>,
) -> Result<v1::UploadResponse, Status> {
    // These are the words in which tonic refuses any other call without a message.
    let first = next(&mut messages).await?.ok_or_else(|| Status::invalid_argument("Missing request message."))?;
    let Kind::Header(v1::UploadHeader { offer, options }) = first else {
        return Err(FieldError::new("header", "must be the first message").into());
    };
    let (offer, consensus) = (parse_offer(offer)?, api.consensus()?);
    if !offer.has_digest {
        return Err(FieldError::new("digest", "is missing").into());
    }
    let (view, file) = (api.read(&caller, None).await?, offer.archive.file);
    let earlier = if offer.is_any_timestamp { earlier_ident(&view, &offer)? } else { None };
    let offer = Offer { release: earlier.unwrap_or_else(|| offer.release.clone()), ..offer };
    let recorded = recorded_file(&caller, &view, &offer, options.clone()).await?;
    let (view, is_created) = match recorded {
        // The same contents in other bytes can't replace a copy.
        Some(recorded) if recorded != file || releases::is_on_majority(&consensus, file).await => (view, false),
        _ => {
            transfer(&consensus, file, &mut messages).await?;
            record(api, caller, &offer, options).await?
        }
    };
    confirm_copies(&consensus, &view, &offer.release).await?;
    let stored = Some(stored_in(&view, &offer.release)?);
    Ok(v1::UploadResponse { revision: view.revision.0, stored, created: is_created })
}

/// The ident under which the contents of an offer without a timestamp are stored. It refuses those of an expired build.
fn earlier_ident(view: &View, offer: &Offer) -> Result<Option<ReleaseIdent>, Status> {
    let contents = offer.archive.contents;
    if let Some(stored) = view.state.stored_alike(&offer.release, contents) {
        return Ok(Some(stored.clone()));
    }
    let Some(expired) = view.state.expired_alike(&offer.release, contents) else { return Ok(None) };
    let message = format!(
        "these files were {expired}, which has expired, and they would replace a later build of that version; \
         if you want that, give the release a new version or a timestamp"
    );
    Err(convert::problem(Code::FailedPrecondition, "build_expired", message))
}

/// Checks the rights and the limits. Returns the file that the log has for these contents, if it has one.
async fn recorded_file(
    caller: &Caller,
    view: &View,
    offer: &Offer,
    options: Option<v1::WriteOptions>,
) -> Result<Option<StoredFile>, Status> {
    match Api::dry_run(caller, view, options, command(offer)).await {
        Ok(_) => Ok(None),
        Err(refusal) if refusal.code() == Code::AlreadyExists => {
            Ok(view.state.store().get(&offer.release).map(|stored| stored.archive.file))
        }
        Err(refusal) => Err(refusal),
    }
}

fn command(offer: &Offer) -> Command {
    let release = offer.release.clone();
    let command = if !offer.hops.is_empty() {
        StoreCommand::RecordWithHops {
            release,
            archive: offer.archive,
            settings: offer.settings.clone(),
            hops: offer.hops.clone(),
        }
    } else if !offer.settings.is_empty() {
        StoreCommand::RecordWithSettings { release, archive: offer.archive, settings: offer.settings.clone() }
    } else {
        StoreCommand::Record { release, archive: offer.archive }
    };
    Command::Store(Box::new(command))
}

async fn transfer(
    consensus: &Consensus,
    file: StoredFile,
    messages: &mut Streaming<v1::UploadRequest>,
) -> Result<(), Status> {
    let mut spread = Spread::begin(consensus, file).await.map_err(|failures| not_stored(file, &failures))?;
    let mut received = 0;
    while let Some(kind) = next(messages).await? {
        let chunk = match kind {
            Kind::Chunk(chunk) if chunk.len() <= MAX_CHUNK_BYTES => chunk,
            _ => return Err(FieldError::new("chunk", "only chunks of at most 1 MiB follow the header").into()),
        };
        received += chunk.len() as u64;
        if received > file.size_bytes {
            return Err(FieldError::new("size_bytes", "the archive is longer than announced").into());
        }
        if !spread.send(chunk.into()).await {
            return spread.finish().await.map_err(|failures| not_stored(file, &failures));
        }
    }
    if received < file.size_bytes {
        let message = format!("the upload ended after {received} of {} bytes; nothing was stored", file.size_bytes);
        return Err(convert::problem(Code::InvalidArgument, "upload_cut", message));
    }
    spread.finish().await.map_err(|failures| not_stored(file, &failures))
}

async fn next(messages: &mut Streaming<v1::UploadRequest>) -> Result<Option<Kind>, Status> {
    let stalled =
        |_| convert::retry_later("upload_cut", format!("no bytes came for {IDLE_TIMEOUT:?}; nothing was stored"));
    Ok(timeout(IDLE_TIMEOUT, messages.message()).await.map_err(stalled)??.and_then(|message| message.kind))
}

/// Writes the record, also across a change of leader. Returns a state that has it, and whether this call may have made it.
async fn record(
    api: &Api,
    mut caller: Caller,
    offer: &Offer,
    options: Option<v1::WriteOptions>,
) -> Result<(View, bool), Status> {
    caller.deadline = Instant::now() + RECORD_TIMEOUT;
    // An id would expire during a long transfer.
    let options = options.map(|options| v1::WriteOptions { request_id: String::new(), ..options });
    let mut unknown = None;
    loop {
        match api.write(&caller, options.clone(), command(offer)).await {
            Ok(written) => return Ok((written.view, true)),
            Err(error) if error.code() == Code::AlreadyExists => {
                return Ok((api.read(&caller, None).await?, unknown.is_some()));
            }
            Err(error) if error.code() == Code::Unknown && Instant::now() < caller.deadline => unknown = Some(error),
            Err(error) if error.code() == Code::Unavailable => return Err(unknown.unwrap_or(error)),
            Err(error) => return Err(error),
        }
    }
}

/// INVARIANT I-39: the voters may have changed during the transfer, and a peer may have given up waiting for the record.
pub(super) async fn confirm_copies(consensus: &Consensus, view: &View, release: &ReleaseIdent) -> Result<(), Status> {
    let Some(file) = view.state.store().get(release).map(|stored| stored.archive.file) else { return Ok(()) };
    if releases::is_on_majority(consensus, file).await
        || releases::copy_to_majority(consensus, &[file], &releases::voters(consensus)).await.is_empty()
    {
        return Ok(());
    }
    Err(convert::unknown_outcome(format!(
        "{release} is recorded, but no majority of the peers has its file; see `rollcall doctor`, then upload the archive \
         with the digest {} again, or give the release a new version",
        file.digest
    )))
}

fn stored_in(view: &View, release: &ReleaseIdent) -> Result<v1::StoredRelease, Status> {
    let stored = view.state.store().get(release).map(|stored| stored_release(release, stored));
    stored.ok_or_else(|| convert::refused(&StoreRejection::NotStored(release.clone()).into()))
}

pub(super) fn not_stored(file: StoredFile, failures: &Failures) -> Status {
    let message = format!("no majority of the peers can store the archive of {}: {failures}", Size(file.size_bytes));
    let all = |is_kind: fn(&CopyError) -> bool| !failures.0.is_empty() && failures.0.iter().all(|(_, it)| is_kind(it));
    if all(|error| *error == CopyError::Mismatch) {
        FieldError::new("digest", "the archive has another digest; it may have changed during the upload").into()
    } else if failures.0.iter().any(|(_, error)| matches!(error, CopyError::NoRoom { .. })) {
        convert::problem(Code::ResourceExhausted, "disk_full", format!("{message}. Make room in their data_dir"))
    } else {
        convert::retry_later("too_few_copies", message)
    }
}

/// The first ident from `release` on, second by second, that the store has never used.
pub(super) fn first_free(store: &Store, release: &ReleaseIdent) -> ReleaseIdent {
    let next = |release: &ReleaseIdent| {
        let time = DateTime::strptime(TIMESTAMP_FORMAT, release.release()).ok()?.checked_add(1.second()).ok()?;
        format!("{}/{}/{}", release.package(), release.version(), time.strftime(TIMESTAMP_FORMAT)).parse().ok()
    };
    let mut idents = std::iter::successors(Some(release.clone()), next);
    idents.find(|ident| store.digest_of(ident).is_none()).unwrap_or_else(|| release.clone())
}
