//! `ChannelService`.

use rollcall_ident::{ChannelName, GroupName, ReleaseIdent};
use rollcall_proto::v1;
use rollcall_proto::v1::channel_service_server::ChannelService;
use rollcall_rollout::{Command, Rejection, Reply, promotion_effects};
use tonic::{Request, Response, Status};

use super::Services;
use super::effects::effects_of;
use crate::api::calls::{Caller, Written};
use crate::messages::convert;

#[tonic::async_trait]
impl ChannelService for Services {
    async fn list(
        &self,
        request: Request<v1::ListChannelsRequest>,
    ) -> Result<Response<v1::ListChannelsResponse>, Status> {
        let caller = Caller::of(&request);
        let view = self.api.read(&caller, request.into_inner().options).await?;
        let channels = view.state.channels().values().map(|channel| convert::channel(&view.state, channel)).collect();
        Ok(Response::new(v1::ListChannelsResponse { revision: view.revision.0, channels }))
    }

    async fn create(
        &self,
        request: Request<v1::CreateChannelRequest>,
    ) -> Result<Response<v1::CreateChannelResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::CreateChannelRequest { name, options } = request.into_inner();
        let channel = convert::required("name", &name)?;
        let written = self.api.write(&caller, options, Command::CreateChannel { channel }).await?;
        Ok(Response::new(v1::CreateChannelResponse { revision: written.revision.0 }))
    }

    async fn delete(
        &self,
        request: Request<v1::DeleteChannelRequest>,
    ) -> Result<Response<v1::DeleteChannelResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::DeleteChannelRequest { name, options } = request.into_inner();
        let channel = convert::required("name", &name)?;
        let written = self.api.write(&caller, options, Command::DeleteChannel { channel }).await?;
        Ok(Response::new(v1::DeleteChannelResponse { revision: written.revision.0 }))
    }

    async fn promote(&self, request: Request<v1::PromoteRequest>) -> Result<Response<v1::PromoteResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::PromoteRequest { ident, channel, digest, options, more_idents } = request.into_inner();
        let first = (bare_release("ident", &ident)?, convert::optional("digest", &digest)?);
        let more = idents("more_idents", &more_idents)?.into_iter().map(|release| (release, None));
        let releases: Vec<_> = [first].into_iter().chain(more).collect();
        let promoted: Vec<_> = releases.iter().map(|(release, _)| release.clone()).collect();
        let channel: ChannelName = convert::required("channel", &channel)?;
        let written = self.api.write(&caller, options, Command::Promote { releases, channel: channel.clone() }).await?;
        let started = match &written.reply {
            Reply::Promoted(started) => started,
            other => return Err(unexpected(other)),
        };
        let state = &written.view.state;
        let effects = self.effects_on_followers(&caller, &written, &channel, &promoted).await;
        let items = effects.as_ref().map_or(&[][..], |effects| &effects.items);
        let followers = promotion_effects(state, &channel, &promoted, started);
        Ok(Response::new(v1::PromoteResponse {
            revision: written.revision.0,
            followers: followers.into_iter().map(|follower| convert::follower(state, follower, items)).collect(),
            started_rollout_ids: started.iter().map(ToString::to_string).collect(),
            effects,
        }))
    }

    async fn demote(&self, request: Request<v1::DemoteRequest>) -> Result<Response<v1::DemoteResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::DemoteRequest { ident, channel, options, more_idents } = request.into_inner();
        let mut releases = vec![convert::required("ident", &ident)?];
        releases.extend(idents("more_idents", &more_idents)?);
        let channel: ChannelName = convert::required("channel", &channel)?;
        let command = Command::Demote { releases: releases.clone(), channel: channel.clone() };
        let written = self.api.write(&caller, options, command).await?;
        let stopped = match &written.reply {
            Reply::Demoted(stopped) => stopped,
            other => return Err(unexpected(other)),
        };
        Ok(Response::new(v1::DemoteResponse {
            revision: written.revision.0,
            stopped_rollout_ids: stopped.iter().map(ToString::to_string).collect(),
            effects: self.effects_on_followers(&caller, &written, &channel, &releases).await,
        }))
    }

    async fn list_deployments(
        &self,
        request: Request<v1::ListDeploymentsRequest>,
    ) -> Result<Response<v1::ListDeploymentsResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::ListDeploymentsRequest { ident, channel, group, options } = request.into_inner();
        let release = bare_release("ident", &ident)?;
        let name: ChannelName = convert::required("channel", &channel)?;
        let group = convert::optional::<GroupName>("group", &group)?;
        let view = self.api.read(&caller, options).await?;
        let channel = view.state.channels().get(&name);
        let channel = channel.ok_or_else(|| convert::refused(&Rejection::UnknownChannel(name.clone())))?;
        let deployments = convert::deployments(&view.state, channel, &release, group.as_ref());
        Ok(Response::new(v1::ListDeploymentsResponse { revision: view.revision.0, deployments }))
    }

    async fn list_quarantine(
        &self,
        request: Request<v1::ListQuarantineRequest>,
    ) -> Result<Response<v1::ListQuarantineResponse>, Status> {
        let caller = Caller::of(&request);
        let view = self.api.read(&caller, request.into_inner().options).await?;
        let releases =
            view.state.quarantine().iter().map(|(release, quarantine)| convert::quarantined(release, quarantine));
        let suspects = view.state.suspects().iter().map(|(id, suspects)| convert::suspects(*id, suspects)).collect();
        Ok(Response::new(v1::ListQuarantineResponse {
            revision: view.revision.0,
            releases: releases.collect(),
            suspects,
        }))
    }

    async fn add_quarantine(
        &self,
        request: Request<v1::QuarantineRequest>,
    ) -> Result<Response<v1::QuarantineResponse>, Status> {
        self.quarantine(request, |release| Command::AddQuarantine { release }).await
    }

    async fn remove_quarantine(
        &self,
        request: Request<v1::QuarantineRequest>,
    ) -> Result<Response<v1::QuarantineResponse>, Status> {
        self.quarantine(request, |release| Command::RemoveQuarantine { release }).await
    }

    async fn free_suspects(
        &self,
        request: Request<v1::FreeSuspectsRequest>,
    ) -> Result<Response<v1::QuarantineResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::FreeSuspectsRequest { rollout_id, packages, options } = request.into_inner();
        let rollout = convert::required("rollout_id", &rollout_id)?;
        let packages = convert::parse_package_names(&packages)?;
        let written = self.api.write(&caller, options, Command::FreeSuspects { rollout, packages }).await?;
        let effects = effects_of(&self.api, &caller, &written).await;
        Ok(Response::new(v1::QuarantineResponse { revision: written.revision.0, effects }))
    }
}

impl Services {
    /// A change that no group follows has no effects, so it does not wait for the history.
    async fn effects_on_followers(
        &self,
        caller: &Caller,
        written: &Written,
        channel: &ChannelName,
        releases: &[ReleaseIdent],
    ) -> Option<v1::Effects> {
        if promotion_effects(&written.view.state, channel, releases, &[]).is_empty() {
            return Some(v1::Effects::default());
        }
        effects_of(&self.api, caller, written).await
    }

    async fn quarantine(
        &self,
        request: Request<v1::QuarantineRequest>,
        command: fn(ReleaseIdent) -> Command,
    ) -> Result<Response<v1::QuarantineResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::QuarantineRequest { ident, options } = request.into_inner();
        let release = convert::required("ident", &ident)?;
        let written = self.api.write(&caller, options, command(release)).await?;
        let effects = effects_of(&self.api, &caller, &written).await;
        Ok(Response::new(v1::QuarantineResponse { revision: written.revision.0, effects }))
    }
}

fn idents(field: &str, texts: &[String]) -> Result<Vec<ReleaseIdent>, convert::FieldError> {
    texts.iter().map(|text| bare_release(field, text)).collect()
}

/// Parses an ident without a configuration. Each group that follows the channel adds its own.
fn bare_release(field: &str, text: &str) -> Result<ReleaseIdent, convert::FieldError> {
    let ident: ReleaseIdent = convert::required(field, text)?;
    match ident.config() {
        Some(config) => Err(convert::FieldError::new(
            field,
            format!("{text:?} names a configuration; channels hold releases alone: leave @{config} out"),
        )),
        None => Ok(ident),
    }
}

/// The error for a reply of the wrong kind, which suggests that peer versions differ.
pub(super) fn unexpected(reply: &Reply) -> Status {
    Status::internal(format!("unexpected reply {reply:?}; the peers may run different versions"))
}
