//! What the planner asks of its host.

use rollcall_ident::{GroupName, ReleaseIdent};
use rollcall_proto::v1;
use rollcall_release::recipes::RecipeError;
use rollcall_upgrades::{NodeTexts, Refusal};

use crate::{Inspected, PackRelease, Stored};

/// Reads a cluster with the rights of the caller.
#[allow(async_fn_in_trait, reason = "only the peer's futures must be Send, and the compiler sees that they are")]
pub trait Cluster {
    /// Why the host gives no plan.
    type Error: From<Refusal> + From<RecipeError>;

    /// Whether the cluster has refused the call, so that a retry would not help.
    fn is_refusal(error: &Self::Error) -> bool;

    /// The cluster time.
    async fn time_ms(&self) -> Result<u64, Self::Error>;

    /// A group with all its members, if it exists.
    async fn group(&self, name: &GroupName) -> Result<Option<v1::GetGroupResponse>, Self::Error>;

    /// The nodes of a group's members.
    async fn nodes(&self, group: &GroupName) -> Result<Vec<v1::Node>, Self::Error>;

    /// A group's rollouts with all their steps, the newest first.
    async fn rollouts(&self, group: &GroupName) -> Result<Vec<v1::Rollout>, Self::Error>;

    /// The stored releases of a package such as `local/web`.
    async fn stored(&self, package: &str) -> Result<Stored, Self::Error>;

    /// Unpacks a stored release. The inner error says why it is not one from a pack.
    async fn release(&self, ident: &ReleaseIdent) -> Result<Result<PackRelease, RecipeError>, Self::Error>;

    /// Asks the members of the query's group, and waits while a package manager is locked.
    async fn inspect(&self, query: v1::InventoryQuery) -> Result<Vec<Inspected>, Self::Error>;

    /// The releases in quarantine.
    async fn quarantine(&self) -> Result<Vec<v1::QuarantinedRelease>, Self::Error>;

    /// The patterns of the groups that the caller may change. Empty: all.
    async fn limit(&self) -> Result<Vec<String>, Self::Error>;

    /// Passes a remark or a warning on to the caller.
    fn note(&self, text: &str);

    /// Notes each line as a warning.
    fn warn_of(&self, texts: &NodeTexts) {
        texts.lines().for_each(|line| self.note(&format!("warning: {line}")));
    }
}
