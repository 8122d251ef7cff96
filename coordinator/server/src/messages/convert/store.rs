//! Stored releases and the store's limits.

use std::collections::BTreeMap;

use rollcall_ident::{Digest, Hop, ReleaseIdent};
use rollcall_planning::{hop_from_wire, hop_to_wire};
use rollcall_proto::v1;
use rollcall_rollout::{Archive, StoreLimits, StoredFile, StoredRelease};

use super::{FieldError, moment, optional, required};

/// BOUND: the names and values of a release's settings, which enter the state.
const MAX_SETTINGS_BYTES: usize = 4096;

/// BOUND: the encoded hops of a release, which enter the state. RabbitMQ's take 150 bytes.
const MAX_HOPS_BYTES: usize = 16 << 10;

/// Whether a release's hops are within their limit.
pub fn hops_fit(hops: &[Hop]) -> bool {
    let names = hops.iter().flat_map(|hop| hop.to.iter().chain([&hop.from]));
    names.map(|name| name.len() + 4).sum::<usize>() <= MAX_HOPS_BYTES
}

/// A release that a client wants to store.
pub struct Offer {
    pub release: ReleaseIdent,
    /// Its digest is all zeros if the client gave none.
    pub archive: Archive,
    pub has_digest: bool,
    pub is_any_timestamp: bool,
    pub settings: BTreeMap<String, String>,
    pub hops: Vec<Hop>,
}

/// Parses an offer.
pub fn parse_offer(offer: Option<v1::ReleaseOffer>) -> Result<Offer, FieldError> {
    let v1::ReleaseOffer { ident, digest, size_bytes, format, contents, any_timestamp, settings, hops } =
        offer.ok_or_else(|| FieldError::new("offer", "is missing"))?;
    let (release, digest) = (required::<ReleaseIdent>("ident", &ident)?.bare(), optional::<Digest>("digest", &digest)?);
    if size_bytes == 0 && digest.is_some() {
        return Err(FieldError::new("size_bytes", "an archive is never empty"));
    }
    if settings.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() > MAX_SETTINGS_BYTES {
        return Err(FieldError::new("settings", format!("must have at most {MAX_SETTINGS_BYTES} bytes")));
    }
    let settings = settings.into_iter().collect();
    let hops: Vec<Hop> = hops.into_iter().map(hop_from_wire).collect();
    if !hops_fit(&hops) {
        return Err(FieldError::new("hops", format!("must have at most {MAX_HOPS_BYTES} bytes")));
    }
    let archive = Archive {
        file: StoredFile { digest: digest.unwrap_or(Digest([0; 32])), size_bytes },
        format: format.parse().map_err(|_| FieldError::new("format", "must be tar.zst or tar.gz"))?,
        contents: required("contents", &contents)?,
    };
    Ok(Offer { release, archive, has_digest: digest.is_some(), is_any_timestamp: any_timestamp, settings, hops })
}

/// Converts a record, without what needs it.
pub fn stored_release(release: &ReleaseIdent, stored: &StoredRelease) -> v1::StoredRelease {
    let Archive { file, format, contents } = stored.archive;
    v1::StoredRelease {
        ident: release.to_string(),
        digest: file.digest.to_string(),
        size_bytes: file.size_bytes,
        format: format.to_string(),
        contents: contents.to_string(),
        uploader: stored.uploader.0.clone(),
        uploaded_at: Some(moment(stored.uploaded_at)),
        needed_by: Vec::new(),
        settings: stored.public_settings().into_iter().collect(),
        hops: stored.hops.iter().cloned().map(hop_to_wire).collect(),
    }
}

/// Converts the limits.
pub fn limits(StoreLimits { max_release_bytes, quota_bytes, keep_count }: StoreLimits) -> v1::StoreLimits {
    v1::StoreLimits {
        max_release_bytes: Some(max_release_bytes),
        quota_bytes: Some(quota_bytes),
        keep_count: Some(keep_count),
    }
}
