//! Applies the rule of [`ReleaseAccess`](rollcall_ident::ReleaseAccess) to the releases of a service.
//!
//! While the group or the unit is unknown, and the answer depends on it, a release stays as open or as closed as it is.

use std::sync::Arc;

use rollcall_ident::{ReleaseIdent, Starter};
use rollcall_steps::{GroupOrders, Member};
use tokio::sync::watch;

use crate::context::service::ServiceContext;
use crate::host::disk::{Claims, DiskError};
use crate::host::systemd::{Bus, UnitCommand};
use crate::host::task::spawn_blocking;
use crate::service::driver::prepare_unit;
use crate::tools::releases::{Reader, Release, share_private_files};

/// What starts a service that has no unit.
pub(super) fn starter_of_agent() -> Starter {
    if rustix::process::geteuid().is_root() { Starter::RootAgent } else { Starter::UserAgent }
}

impl ServiceContext {
    /// Like [`Self::try_set_readers`]. A failure is only logged; the service then reports what it can't read.
    pub async fn set_readers(&self, release: &Release) {
        if let Err(error) = self.try_set_readers(release).await {
            tracing::warn!(group = %self.group, %error, "can't set who may read the release");
        }
    }

    /// Opens or closes the release, and lets the manifest's user and the unit's user read its private files. An account that
    /// `install` creates gets its access from the call before the start.
    ///
    /// # Errors
    /// [`DiskError`] if the release's folder keeps its former readers.
    pub(super) async fn try_set_readers(&self, release: &Release) -> Result<(), DiskError> {
        if release.package_ident().is_placeholder() {
            return Ok(());
        }
        let command = self.unit_command().await;
        let starters = match &command {
            Some(command) => vec![command.starter()],
            None if self.unit.is_some() => vec![Starter::RootUnit, Starter::UserUnit],
            None => vec![starter_of_agent()],
        };
        let is_new_group = self.read_member(|member| member.orders.as_ref()?.closes_releases);
        let access = release.access();
        let is_closed_if = |is_new| starters.iter().map(move |starter| access.exposure(*starter, is_new).is_none());
        let must_open = !is_closed_if(is_new_group.unwrap_or(true)).any(|is_closed| is_closed);
        let must_close = is_closed_if(is_new_group.unwrap_or(false)).all(|is_closed| is_closed);
        // Another group on this machine may need the same release open.
        let may_stay_open = !must_close
            || (release.is_open() && is_closed_if(false).any(|is_closed| !is_closed) && self.shares(release));
        let release = release.clone();
        let work = move || {
            let names = release.manifest.service.user.iter().chain(command.as_ref().map(|command| &command.user));
            let users: Vec<Reader> = names.filter_map(|name| Reader::find(name)).collect();
            if let Err(error) = share_private_files(&release.path, &users) {
                tracing::warn!(%error, "the service's user can't read a private file");
            }
            if must_open || (may_stay_open && release.is_open()) {
                release.open_to_all()
            } else {
                release.close_to_others(&users)
            }
        };
        // The task fails only when the runtime shuts down.
        spawn_blocking(work).await.unwrap_or(Ok(()))
    }

    /// How the unit's next start will go. `None` without a unit, or if it can't be read.
    async fn unit_command(&self) -> Option<UnitCommand> {
        let unit = self.unit.as_ref()?;
        let state = Bus::default().peek(unit.as_str()).await.ok()?;
        let state = if state.needs_reload { prepare_unit(unit).await.ok()? } else { state };
        Some(state.command).filter(|command| command.words.iter().any(|word| !word.is_empty()))
    }

    fn shares(&self, release: &Release) -> bool {
        let claims = Claims::of_others(&self.layout.node(), &self.group);
        claims.is_ok_and(|claims| claims.in_use.contains(release.package_ident()))
    }

    fn read_member<T>(&self, read: impl FnOnce(&Member) -> Option<T>) -> Option<T> {
        self.node.sequencer.read(|sequence| read(sequence.members.iter().find(|member| member.group == self.group)?))
    }
}

/// Sets the readers of the current and the previous release now, and again when the group's rule or the unit changes.
pub(crate) async fn follow_readers(context: Arc<ServiceContext>, mut orders: watch::Receiver<Option<GroupOrders>>) {
    let rule_of = |orders: &Option<GroupOrders>| orders.as_ref()?.closes_releases;
    let mut process = context.process.subscribe();
    loop {
        let rule = rule_of(&orders.borrow_and_update());
        let command = process.borrow_and_update().unit_command.clone();
        let in_use = context.read_member(|member| Some([member.state.current.clone(), member.state.previous.clone()]));
        let in_use: Vec<ReleaseIdent> = in_use.into_iter().flatten().flatten().collect();
        for ident in in_use {
            if let Ok(release) = context.store.load(&ident) {
                context.set_readers(&release).await;
            }
        }
        let has_ended = tokio::select! {
            changed = orders.wait_for(|orders| rule_of(orders) != rule) => changed.is_err(),
            changed = process.wait_for(|view| view.unit_command != command) => changed.is_err(),
        };
        if has_ended {
            return;
        }
    }
}
