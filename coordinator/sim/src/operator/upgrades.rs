//! The nights with scheduled upgrades. The operator adopts the first group, and reads each night's result.

use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use rollcall_proto::v1;
use rollcall_proto::v1::assignment_service_client::AssignmentServiceClient;
use rollcall_proto::v1::store_service_client::StoreServiceClient;
use rollcall_proto::v1::upload_request::Kind;
use rollcall_release::Draft;
use rollcall_release::recipes::{Pack, PackDraft, Recipe};
use rollcall_upgrades::{Pin, Pins};
use tokio::time::sleep;

use super::Operator;
use crate::call::Outcome;
use crate::groups::GROUPS;
use crate::judge::Violation;
use crate::nights::{Night, Nights, Noise, Reaction};
use crate::upgrades::{PACKAGE, Upgrades};

/// BOUND: after the last result, the leader still logs that concerns have ended.
const SETTLING: Duration = Duration::from_secs(30);
const IDLE: Duration = Duration::from_secs(60);

/// One message of an upload holds this much.
const MAX_ARCHIVE_BYTES: u64 = 1 << 20;

impl Operator {
    pub(super) async fn spend_nights_with_upgrades(&mut self, plan: &Nights, upgrades: &Upgrades) {
        // A simulated service is often slow to stop, which would pause most upgrades.
        self.change_policy(v1::Policy { kill_action: Some("continue".to_owned()), ..Default::default() }).await;
        self.upload().await;
        self.adopt().await;
        let mut may_have_damage = !upgrades.victims.is_empty();
        let mut last = v1::Occurrence::default();
        for night in &plan.nights {
            let window = self.close_group(night.closure).await;
            let Some(result) = self.spend_night_with_faults(night).await else { return };
            may_have_damage |= night.may_do_damage() || is_patch_paused_by_drain(night, &result);
            self.check_result(&result, may_have_damage);
            self.open_group(night.closure, &window).await;
            if night.reaction == Reaction::Stop {
                self.stop_and_repair().await;
            }
            last = result;
        }
        if may_have_damage && self.judge.has_seen_failure() {
            return;
        }
        if last.status != "complete" {
            self.judge.report(Violation::new("R31", format_args!("a quiet night leaves work: {:?}", last.details)));
        }
        self.expect_no_entries().await;
    }

    /// Stores the release that the members run.
    async fn upload(&mut self) {
        let (offer, archive) = &first_release().expect("the generic pack gives a release");
        let upload = |channel, options| async move {
            let header = v1::UploadHeader { offer: Some(offer.clone()), options: Some(options) };
            let messages =
                [Kind::Header(header), Kind::Chunk(archive.clone())].map(|kind| v1::UploadRequest { kind: Some(kind) });
            Ok(StoreServiceClient::new(channel).upload(tokio_stream::iter(messages)).await?.into_inner().revision)
        };
        let options = self.caller.options();
        let outcome = self.caller.write("upload the release", options, upload).await;
        assert!(matches!(outcome, Outcome::Done(_)), "no fault has begun, and the upload is {outcome:?}");
    }

    async fn adopt(&mut self) {
        let members = self.caller.group().await.unwrap_or_default().members;
        let adoption_of = |member: &v1::Member| v1::Adoption {
            node_id: member.node_id.clone(),
            unit: format!("{PACKAGE}.service"),
            release: member.release.clone(),
        };
        let release = GROUPS[0].release(0);
        let version = v1::PackageVersion { manager: "apt".to_owned(), version: release.version().to_owned() };
        let request = &v1::AssignRequest {
            group: GROUPS[0].name.to_owned(),
            nodes: Some(v1::StringList { values: members.iter().map(|member| member.node_name.clone()).collect() }),
            unit: Some(format!("{PACKAGE}.service")),
            adopted: members.iter().map(adoption_of).collect(),
            versions: [(release.to_string(), version)].into(),
            ..Default::default()
        };
        let assign = |channel, options| async move {
            let request = v1::AssignRequest { options: Some(options), ..request.clone() };
            Ok(AssignmentServiceClient::new(channel).assign(request).await?.into_inner().revision)
        };
        let options = self.caller.options();
        let outcome = self.caller.write("adopt the group", options, assign).await;
        assert!(matches!(outcome, Outcome::Done(_)), "no fault has begun, and the adoption is {outcome:?}");
    }

    /// Compares a result with the noise and with what the members run.
    fn check_result(&self, result: &v1::Occurrence, may_have_damage: bool) {
        self.judge.note("op", format_args!("reads {}: {:?} {:?}", result.status, result.details, result.groups));
        let upgrade = result.groups.first().map_or("", |group| group.status.as_str());
        match upgrade {
            "upgraded" => self.judge.count("groups upgraded"),
            "incomplete" => self.judge.count("upgrades that leave members"),
            _ => {}
        }
        let outcomes = [result.status.as_str(), upgrade];
        if !may_have_damage && outcomes.iter().any(|outcome| matches!(*outcome, "paused" | "stopped" | "failed")) {
            self.judge.report(Violation::new("R28", format_args!("a night without damage ends as {outcomes:?}")));
        }
        if let Some(node) = self.judge.outdated_member().filter(|_| result.status == "complete") {
            self.judge.report(Violation::new("R31", format_args!("a night is complete, and {node} is not upgraded")));
        }
    }

    async fn expect_no_entries(&self) {
        sleep(SETTLING).await;
        let before = self.judge.revision();
        sleep(IDLE).await;
        self.judge.count("idle times after a night");
        if self.judge.revision() != before {
            self.judge.report(Violation::new("R31", format_args!("an idle cluster writes entries after {before:?}")));
        }
    }
}

/// A patch may drain a machine only in a second turn, after its installation. A failure then counts as damage.
pub(super) fn is_patch_paused_by_drain(night: &Night, result: &v1::Occurrence) -> bool {
    night.troubles.iter().any(|trouble| trouble.noise == Noise::DrainFails)
        && result.status == "paused"
        && result.groups.iter().all(|group| group.status != "paused")
}

/// The offer and the archive, as `rollcall adopt` makes them.
fn first_release() -> anyhow::Result<(v1::ReleaseOffer, Vec<u8>)> {
    let ident = GROUPS[0].release(0);
    let pins = Pins { own: Pin::new(PACKAGE, ident.version()), extra: Vec::new() };
    let written = PackDraft::new(&Recipe::of(&Pack::generic()), ident.package(), &pins)?;
    let draft = Draft::open(&written.folder, ident.release())?;
    let packed = draft.archive(&ident, MAX_ARCHIVE_BYTES)?;
    let mut archive = vec![0; usize::try_from(packed.bytes)?];
    packed.file.read_exact_at(&mut archive, 0)?;
    let offer = v1::ReleaseOffer {
        ident: ident.to_string(),
        digest: packed.digest.to_string(),
        size_bytes: packed.bytes,
        format: "tar.zst".to_owned(),
        contents: draft.contents().to_string(),
        settings: written.recipe.public_values().into_iter().collect(),
        ..Default::default()
    };
    Ok((offer, archive))
}
