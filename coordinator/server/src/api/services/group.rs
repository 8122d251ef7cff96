//! `GroupService`.

use rollcall_ident::{GroupName, Revision, RolloutId};
use rollcall_proto::v1;
use rollcall_proto::v1::group_service_server::GroupService;
use rollcall_rollout::{Command, Group, KeyTooNew, Rejection, State, hidden_alerts_warning};
use tonic::{Request, Response, Status};

use super::Services;
use super::effects::effects_of;
use crate::api::calls::{Api, Caller};
use crate::consensus::raft::LevelTooLow;
use crate::messages::convert::{self, AnswerLimit};

/// BOUND: default and maximum page size. A group with 1,000 members takes a few hundred kilobytes.
const PAGE: (usize, usize) = (50, 500);

#[tonic::async_trait]
impl GroupService for Services {
    async fn apply(&self, request: Request<v1::ApplyGroupRequest>) -> Result<Response<v1::ApplyGroupResponse>, Status> {
        let caller = Caller::of(&request);
        let limit = AnswerLimit::of(&request);
        let v1::ApplyGroupRequest { spec, options } = request.into_inner();
        let (name, command) = self.command(spec)?;
        let written = self.api.write(&caller, options, command).await?;
        let state = &written.view.state;
        let started = started_at(state, &name, written.revision);
        let limit = started.as_ref().map_or(limit, |started| limit.beside(started));
        let effects = effects_of(&self.api, &caller, &written).await;
        let limit = effects.as_ref().map_or(limit, |effects| limit.beside(effects));
        Ok(Response::new(v1::ApplyGroupResponse {
            revision: written.revision.0,
            // If this is a retry, the group may have been deleted since the first attempt.
            group: state.groups().get(&name).map(|group| limit.fit_group(show(state, group, &caller))),
            started_rollout_id: started.as_ref().map(|started| started.rollout_id.clone()).unwrap_or_default(),
            started,
            warnings: warnings_on(state, &name),
            effects,
        }))
    }

    async fn replace(
        &self,
        mut request: Request<v1::ApplyGroupRequest>,
    ) -> Result<Response<v1::ApplyGroupResponse>, Status> {
        let view = self.api.read(&Caller::of(&request), None).await?;
        fill_defaults(&view.state, &mut request.get_mut().spec);
        self.apply(request).await
    }

    async fn preview(
        &self,
        request: Request<v1::PreviewGroupRequest>,
    ) -> Result<Response<v1::PreviewGroupResponse>, Status> {
        let caller = Caller::of(&request);
        let limit = AnswerLimit::of(&request);
        let v1::PreviewGroupRequest { mut spec, options, replace } = request.into_inner();
        let view = self.api.read(&caller, None).await?;
        if replace {
            fill_defaults(&view.state, &mut spec);
        }
        let (name, command) = self.command(spec)?;
        let after = Api::dry_run(&caller, &view, options, command).await?;
        let started = started_at(&after, &name, after.revision());
        let answer = v1::PreviewGroupResponse {
            revision: view.revision.0,
            current: view.state.groups().get(&name).and_then(|group| show(&view.state, group, &caller).spec),
            group: None,
            warnings: warnings_on(&after, &name),
            started: started.map(|started| v1::StartedRollout { rollout_id: String::new(), ..started }),
        };
        let group = Some(limit.beside(&answer).fit_group(find(&after, &name, &caller)?));
        Ok(Response::new(v1::PreviewGroupResponse { group, ..answer }))
    }

    async fn get(&self, request: Request<v1::GetGroupRequest>) -> Result<Response<v1::GetGroupResponse>, Status> {
        let caller = Caller::of(&request);
        let limit = AnswerLimit::of(&request);
        let v1::GetGroupRequest { name, options } = request.into_inner();
        let name = convert::required("name", &name)?;
        let view = self.api.read(&caller, options).await?;
        let group = limit.fit_group(find(&view.state, &name, &caller)?);
        let trusted = view.state.groups().get(&name).into_iter().flat_map(|own| view.state.groups_trusted_by(own));
        let trusted_groups = trusted.map(|other| other.to_string()).collect();
        Ok(Response::new(v1::GetGroupResponse { revision: view.revision.0, group: Some(group), trusted_groups }))
    }

    async fn list(&self, request: Request<v1::ListGroupsRequest>) -> Result<Response<v1::ListGroupsResponse>, Status> {
        let caller = Caller::of(&request);
        let limit = AnswerLimit::of(&request);
        let v1::ListGroupsRequest { options, page_size, page_token } = request.into_inner();
        let size = convert::page_size(page_size, PAGE.0, PAGE.1);
        let after = convert::page_token::<GroupName>(&page_token)?;
        let view = self.api.read(&caller, options).await?;
        let groups = view.state.groups();
        let behind = groups.values().filter(|group| after.as_ref().is_none_or(|after| group.name > *after));
        let send = |group| limit.in_page().fit_group(show(&view.state, group, &caller));
        let (groups, next_page_token) = convert::page(behind, size, |group| group.name.to_string(), send);
        Ok(Response::new(v1::ListGroupsResponse { revision: view.revision.0, groups, next_page_token }))
    }

    async fn delete(
        &self,
        request: Request<v1::DeleteGroupRequest>,
    ) -> Result<Response<v1::DeleteGroupResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::DeleteGroupRequest { name, options, unassign } = request.into_inner();
        let group = convert::required("name", &name)?;
        let command = if unassign { Command::DeleteAdoptedGroup { group } } else { Command::DeleteGroup { group } };
        let written = self.api.write(&caller, options, command).await?;
        Ok(Response::new(v1::DeleteGroupResponse { revision: written.revision.0 }))
    }
}

impl Services {
    /// Builds the command that applies `spec`.
    fn command(&self, spec: Option<v1::GroupSpec>) -> Result<(GroupName, Command), Status> {
        let patch = convert::group_patch(spec)?;
        let name = patch.name.clone();
        let level = self.api.consensus()?.state().state.feature_level();
        let too_new = |new: KeyTooNew| {
            convert::FieldError::new(new.key, LevelTooLow { level, needed: new.feature.level() }.to_string())
        };
        Ok((name, Command::declare_group(patch, level).map_err(too_new)?))
    }
}

/// Gives absent fields the values that a new group would get.
fn fill_defaults(state: &State, spec: &mut Option<v1::GroupSpec>) {
    *spec = spec.as_ref().map(|spec| convert::with_defaults(spec, state.feature_level()));
}

/// Finds the group's rollout that the entry at `revision` started. Its id is that revision.
fn started_at(state: &State, name: &GroupName, revision: Revision) -> Option<v1::StartedRollout> {
    let rollout = state.rollouts().get(&RolloutId(revision.0)).filter(|rollout| rollout.group == *name)?;
    Some(convert::started_rollout(state, rollout))
}

fn warnings_on(state: &State, name: &GroupName) -> Vec<String> {
    Vec::from_iter(state.groups().get(name).and_then(|group| hidden_alerts_warning(state, group)))
}

fn find(state: &State, name: &GroupName, caller: &Caller) -> Result<v1::Group, Status> {
    let group = state.groups().get(name).ok_or_else(|| convert::refused(&Rejection::UnknownGroup(name.clone())))?;
    Ok(show(state, group, caller))
}

pub(super) fn show(state: &State, group: &Group, caller: &Caller) -> v1::Group {
    convert::reveal_config(convert::group(state, group), state, caller.proof())
}
