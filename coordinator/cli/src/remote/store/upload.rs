//! Stores a release on the peers, unless they have its contents already.

use rollcall_ident::ReleaseIdent;
use rollcall_planning::hop_to_wire;
use rollcall_proto::v1;

use super::{LocalRelease, read_usage, transfer};
use crate::input::args::{ReadArgs, WriteArgs};
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::stores;

/// BOUND: how often a release is packed again because other uploads took its timestamp.
const MAX_ROUNDS: usize = 8;

/// A release that the peers store, or would store after a dry run.
#[derive(Debug, Clone)]
pub struct Uploaded {
    /// It may have another timestamp than the local release, if that names none.
    pub ident: ReleaseIdent,
    pub digest: String,
    pub size_bytes: u64,
    /// False if it was stored before.
    pub is_new: bool,
    pub revision: u64,
}

impl Uploaded {
    fn of(stored: v1::StoredRelease, is_new: bool, revision: u64) -> Result<Self, Failure> {
        let v1::StoredRelease { ident, digest, size_bytes, .. } = stored;
        Ok(Self { ident: parse_ident(&ident)?, digest, size_bytes, is_new, revision })
    }
}

/// Uploads a release, with progress on stderr. A dry run is refused for the same reasons, and sends no archive.
pub async fn upload(
    app: &App,
    release: &LocalRelease,
    is_dry_run: bool,
    write: &WriteArgs,
) -> Result<Uploaded, Failure> {
    let draft = &release.draft;
    // The size is unknown at first. A release that is stored already is never packed.
    let mut offer = v1::ReleaseOffer {
        ident: release.ident().to_string(),
        digest: String::new(),
        size_bytes: 1,
        format: draft.format().name().to_owned(),
        contents: draft.contents().to_string(),
        any_timestamp: !draft.has_timestamp(),
        settings: release.public_settings.clone().into_iter().collect(),
        hops: release.hops.iter().cloned().map(hop_to_wire).collect(),
    };
    let mut archive = None;
    let mut refusal = None;
    let mut round_count = 0;
    loop {
        let request = v1::CheckUploadRequest { offer: Some(offer.clone()) };
        let checked = app.client.call(request, async |channel, request| stores(channel).check_upload(request).await);
        let v1::CheckUploadResponse { revision, stored, free_ident } = match checked.await {
            // The same archive may be stored with other contents, from when fewer of its files were private. Its digest tells.
            Err(failure) if failure.is_refusal("ident_taken") && offer.digest.is_empty() => Default::default(),
            answer => answer?,
        };
        if let Some(stored) = stored {
            return Uploaded::of(stored, false, revision);
        }
        if offer.any_timestamp && !free_ident.is_empty() && free_ident != offer.ident {
            (offer.ident, archive, refusal) = (free_ident, None, None);
            round_count += 1;
        }
        if round_count > MAX_ROUNDS {
            return Err(Failure::Failed(format!("other uploads keep taking the ident {}; try again", offer.ident)));
        }
        if let Some(refusal) = refusal {
            return Err(refusal);
        }
        let ident = parse_ident(&offer.ident)?;
        let Some(packed) = archive.take() else {
            let limits = read_usage(app, &ReadArgs::default()).await?.limits.unwrap_or_default();
            let packed = release.archive(&ident, limits.max_release_bytes.unwrap_or(u64::MAX)).await?;
            (offer.digest, offer.size_bytes) = (packed.digest.to_string(), packed.bytes);
            archive = Some(packed);
            continue;
        };
        if is_dry_run {
            release.keep(ident.clone(), packed);
            return Ok(Uploaded { ident, digest: offer.digest, size_bytes: offer.size_bytes, is_new: true, revision });
        }
        // A request id would expire during a long transfer, and an upload is safe to repeat without one.
        let options = v1::WriteOptions { request_id: String::new(), ..write.for_follow_up().into_wire() };
        let header = v1::UploadHeader { offer: Some(offer.clone()), options: Some(options) };
        match transfer::send(app, header, packed).await {
            Ok(v1::UploadResponse { revision, stored, created }) => {
                let stored = stored.ok_or_else(|| Failure::incomplete_answer("the stored release"))?;
                if !created {
                    app.output.note(&format!(
                        "{} was recorded already; a majority of the peers has its file now",
                        stored.ident
                    ));
                }
                return Uploaded::of(stored, created, revision);
            }
            // Another upload may have taken the timestamp meanwhile.
            Err(failure @ Failure::Refused { .. }) if offer.any_timestamp => refusal = Some(failure),
            Err(failure) => return Err(failure),
        }
    }
}

fn parse_ident(text: &str) -> Result<ReleaseIdent, Failure> {
    text.parse().map_err(|_| Failure::incomplete_answer("a valid ident"))
}
