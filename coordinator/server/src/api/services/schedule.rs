//! `ScheduleService`.

use std::sync::Arc;

use rollcall_ident::{KeyId, ScheduleName, WallTime};
use rollcall_proto::v1;
use rollcall_proto::v1::schedule_service_server::ScheduleService;
use rollcall_rollout::{
    ScheduleRejection, ScheduleSpec, ScheduleVerb, SealedUrl, SealingKeyId, State, schedule_obstacles,
    schedule_warnings,
};
use tonic::{Request, Response, Status};

use super::Services;
use super::schedule_risks::risks_of_machines;
use super::task_selection::select_among;
use crate::api::calls::{Api, Caller};
use crate::consensus::raft::View;
use crate::duties::notify::Secrets;
use crate::duties::outbound::Destination;
use crate::messages::convert::{self, FieldError, schedule};

type Changed = Result<Response<v1::ScheduleResponse>, Status>;

#[tonic::async_trait]
impl ScheduleService for Services {
    async fn list(
        &self,
        request: Request<v1::ListSchedulesRequest>,
    ) -> Result<Response<v1::ListSchedulesResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::ListSchedulesRequest { name, options } = request.into_inner();
        let name = convert::optional::<ScheduleName>("name", &name)?;
        let view = self.api.read(&caller, options).await?;
        let schedules = match name {
            None => schedule::all(&view.state, caller.wall_time()),
            Some(name) => {
                let found = schedule::named(&view.state, &name, caller.wall_time(), usize::MAX);
                vec![found.ok_or_else(|| convert::refused(&ScheduleRejection::UnknownSchedule(name).into()))?]
            }
        };
        Ok(Response::new(v1::ListSchedulesResponse { revision: view.revision.0, schedules }))
    }

    async fn preview(
        &self,
        request: Request<v1::SetScheduleRequest>,
    ) -> Result<Response<v1::PreviewScheduleResponse>, Status> {
        let caller = Caller::of(&request);
        let request = request.into_inner();
        let view = self.api.read(&caller, None).await?;
        let (name, _, after) = try_set(&caller, &view, &request).await?;
        let schedule = &after.schedules()[&name];
        let risks = risks_of_machines(&self.api, &self.sessions, &after, schedule, caller.deadline).await?;
        // ORDER: the agents have asked their sites meanwhile, and their reports say what verifies each service.
        let view = self.api.read(&caller, None).await?;
        let (name, _, after) = try_set(&caller, &view, &request).await?;
        let mut preview = schedule::preview(&after, &name, caller.wall_time(), view.revision);
        preview.effects.extend(risks);
        preview.obstacles = warnings(&after, &name, caller.wall_time());
        preview.replaced = schedule::named(&view.state, &name, caller.wall_time(), 0);
        Ok(Response::new(preview))
    }

    async fn set(&self, request: Request<v1::SetScheduleRequest>) -> Changed {
        let caller = Caller::of(&request);
        let request = request.into_inner();
        let spec = parse_spec(&request)?;
        let verb = if request.ping_url.is_empty() {
            verb_of(spec, &request)
        } else {
            // ORDER: the peers store a key only for a caller with the rights.
            let view = self.api.read(&caller, None).await?;
            let unconditional = v1::SetScheduleRequest { options: None, ..request.clone() };
            let (name, secrets, _) = try_set(&caller, &view, &unconditional).await?;
            let stored = view.state.schedules().get(&name).and_then(|schedule| schedule.ping.as_ref());
            let stored = stored.map(|ping| (ping.url.key, &ping.url.sealed[..]));
            let secrets = secrets.expect("the request has a URL");
            let (key, sealed) = secrets.seal(&self.api.consensus()?, &view, name.as_str(), stored).await?;
            ScheduleVerb::SetWithPing(spec, Some(SealedUrl { key, sealed }))
        };
        change(&self.api, caller, v1::ScheduleRequest { name: request.name, options: request.options }, verb).await
    }

    async fn remove(&self, request: Request<v1::ScheduleRequest>) -> Changed {
        change(&self.api, Caller::of(&request), request.into_inner(), ScheduleVerb::Remove).await
    }

    async fn start(&self, request: Request<v1::ScheduleRequest>) -> Changed {
        change(&self.api, Caller::of(&request), request.into_inner(), ScheduleVerb::Start).await
    }
}

async fn change(api: &Api, caller: Caller, request: v1::ScheduleRequest, verb: ScheduleVerb) -> Changed {
    let name = convert::required("name", &request.name)?;
    let is_set = matches!(verb, ScheduleVerb::Set(_) | ScheduleVerb::SetWithPing(..));
    let written = api.write(&caller, request.options, verb.on(&name)).await?;
    let schedule = schedule::named(&written.view.state, &name, caller.wall_time(), 1);
    let warnings = if is_set && schedule.is_some() {
        warnings(&written.view.state, &name, caller.wall_time())
    } else {
        Vec::new()
    };
    Ok(Response::new(v1::ScheduleResponse { revision: written.revision.0, schedule, warnings }))
}

fn parse_spec(request: &v1::SetScheduleRequest) -> Result<Arc<ScheduleSpec>, Status> {
    let spec = schedule::parse_spec(request.spec.clone())?;
    if request.remove_ping && !request.ping_url.is_empty() {
        return Err(FieldError::new("remove_ping", "can't be used with `ping_url`").into());
    }
    Ok(Arc::new(spec))
}

/// For a new ping, it has a URL that stands in for the encrypted one.
fn verb_of(spec: Arc<ScheduleSpec>, request: &v1::SetScheduleRequest) -> ScheduleVerb {
    let stand_in = SealedUrl { key: SealingKeyId::File(KeyId([0; 32])), sealed: Vec::new() };
    match (request.ping_url.is_empty(), request.remove_ping) {
        (true, false) => ScheduleVerb::Set(spec),
        (true, true) => ScheduleVerb::SetWithPing(spec, None),
        (false, _) => ScheduleVerb::SetWithPing(spec, Some(stand_in)),
    }
}

/// Sets the schedule in a copy of the state. Also returns its name, and the secrets of a new ping.
async fn try_set(
    caller: &Caller,
    view: &View,
    request: &v1::SetScheduleRequest,
) -> Result<(ScheduleName, Option<Secrets>, State), Status> {
    let name = convert::required("name", &request.name)?;
    let verb = verb_of(parse_spec(request)?, request);
    let destination = Some(&request.ping_url).filter(|url| !url.is_empty()).map(|url| Destination::parse(url, None));
    let destination = destination.transpose().map_err(|error| FieldError::new("ping_url", error.problem))?;
    let secrets = destination.map(|destination| Secrets::Web { destination, signing_key: Vec::new() });
    let after = Api::dry_run(caller, view, request.options.clone(), verb.on(&name)).await?;
    Ok((name, secrets, after))
}

/// What no occurrence can do without a person, and what may keep its silence from meaning anything.
fn warnings(state: &State, name: &ScheduleName, now: WallTime) -> Vec<String> {
    let schedule = &state.schedules()[name];
    // A pattern without a match may be mistyped, or may be for machines that join later.
    let unmatched = select_among(state, None, &schedule.spec.selector).err().map(|it| it.message().to_owned());
    schedule_obstacles(state, schedule, now)
        .into_iter()
        .chain(unmatched)
        .chain(schedule_warnings(state, name, now))
        .collect()
}
