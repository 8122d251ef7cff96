//! The releases that the peers store.

use rollcall_proto::v1;
use serde::Serialize;

use super::PromotionView;
use super::common::{cluster_ms, wall};

/// One stored release.
#[derive(Debug, Serialize)]
pub struct StoredView {
    pub ident: String,
    pub digest: String,
    pub size_bytes: u64,
    pub format: String,
    pub uploader: String,
    pub uploaded_at: Option<String>,
    pub uploaded_at_cluster_ms: Option<u64>,
    /// Why the release can't be removed.
    pub needed_by: Vec<String>,
}

impl From<v1::StoredRelease> for StoredView {
    fn from(stored: v1::StoredRelease) -> Self {
        Self {
            uploaded_at: wall(stored.uploaded_at.as_ref()),
            uploaded_at_cluster_ms: cluster_ms(stored.uploaded_at.as_ref()),
            ident: stored.ident,
            digest: stored.digest,
            size_bytes: stored.size_bytes,
            format: stored.format,
            uploader: stored.uploader,
            needed_by: stored.needed_by,
        }
    }
}

/// The result of `package upload`.
#[derive(Debug, Serialize)]
pub struct UploadView {
    pub revision: u64,
    pub ident: String,
    pub digest: String,
    pub size_bytes: u64,
    /// False if the release was stored before.
    pub created: bool,
    pub dry_run: bool,
    /// What `--channel` did.
    pub promotion: Option<PromotionView>,
}

/// The result of `package download`.
#[derive(Debug, Serialize)]
pub struct DownloadView {
    pub ident: String,
    pub path: String,
}

/// The store's limits, and its use.
#[derive(Debug, Serialize)]
pub struct StoreLimitsView {
    pub revision: u64,
    pub max_release_bytes: Option<u64>,
    pub quota_bytes: Option<u64>,
    pub keep_count: Option<u32>,
    pub used_bytes: u64,
    /// Who may download: `groups` or `viewers`.
    pub downloads: &'static str,
}

impl From<v1::ListStoredResponse> for StoreLimitsView {
    fn from(usage: v1::ListStoredResponse) -> Self {
        let v1::StoreLimits { max_release_bytes, quota_bytes, keep_count } = usage.limits.unwrap_or_default();
        let downloads = if usage.downloads_restricted { "groups" } else { "viewers" };
        let v1::ListStoredResponse { revision, used_bytes, .. } = usage;
        Self { revision, max_release_bytes, quota_bytes, keep_count, used_bytes, downloads }
    }
}
