//! Finds out what the group's catch-up does to the nodes that are adopted.

use std::collections::HashMap;

use rollcall_ident::ReleaseIdent;
use rollcall_proto::v1;
use rollcall_upgrades::adopt::CatchUp;

use crate::display::view::GroupView;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::assignments;

/// What the catch-up does to each adopted release, as the peers would decide it.
#[derive(Default)]
pub(super) struct CatchUps {
    by_release: HashMap<String, String>,
    is_manual: bool,
}

impl CatchUps {
    /// Asks the peers. If they refuse, so will they refuse the adoption itself, which then reports it.
    pub async fn fetch(request: &v1::AssignRequest, group: &GroupView, app: &App) -> Result<Self, Failure> {
        let request = v1::AssignRequest { dry_run: true, ..request.clone() };
        let answer = app.client.call(request, async |channel, request| assignments(channel).assign(request).await);
        let by_release = match answer.await {
            Err(Failure::Refused { .. }) => HashMap::new(),
            answer => answer?.catch_ups,
        };
        Ok(Self { by_release, is_manual: group.policy.catch_up.as_deref() == Some("manual") })
    }

    /// Follows a release that its upload has given another timestamp.
    pub fn rename(&mut self, planned: &ReleaseIdent, uploaded: &ReleaseIdent) {
        let kind = self.by_release.remove(&planned.to_string());
        self.by_release.extend(kind.map(|kind| (uploaded.to_string(), kind)));
    }

    pub fn of(&self, release: &ReleaseIdent) -> CatchUp {
        match self.by_release.get(&release.to_string()).map(String::as_str) {
            Some("keep") => CatchUp::Keep,
            Some("forbidden_hop") => CatchUp::ForbiddenHop,
            _ if self.is_manual => CatchUp::Manual,
            Some("downgrade") => CatchUp::Downgrade,
            _ => CatchUp::Update,
        }
    }
}
