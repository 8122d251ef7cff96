//! `ScheduleService`.

use std::sync::Arc;

use rollcall_ident::{Feature, UserName};
use rollcall_proto::v1;
use rollcall_proto::v1::schedule_service_server::ScheduleService;
use rollcall_rollout::{ScheduleRejection, ScheduleVerb};
use tonic::{Request, Response, Status};

use super::Services;
use super::task_selection::select_among;
use crate::api::calls::{Api, Caller};
use crate::messages::convert::{self, schedule};

type Changed = Result<Response<v1::ScheduleResponse>, Status>;

#[tonic::async_trait]
impl ScheduleService for Services {
    async fn list(
        &self,
        request: Request<v1::ListSchedulesRequest>,
    ) -> Result<Response<v1::ListSchedulesResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::ListSchedulesRequest { name, options } = request.into_inner();
        let name = convert::optional::<UserName>("name", &name)?;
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
        let v1::SetScheduleRequest { name, spec, options } = request.into_inner();
        let name = convert::required("name", &name)?;
        let spec = Arc::new(schedule::parse_spec(spec)?);
        let view = self.api.read(&caller, None).await?;
        self.api.expect_feature(Feature::Schedules, "schedule")?;
        let after = Api::dry_run(&caller, &view, options, ScheduleVerb::Set(spec.clone()).on(&name)).await?;
        let mut preview = schedule::preview(&after, &name, caller.wall_time(), view.revision);
        // A pattern without a match may be mistyped, or may be for machines that join later.
        preview
            .obstacles
            .extend(select_among(&after, None, &spec.selector).err().map(|unmatched| unmatched.message().to_owned()));
        Ok(Response::new(preview))
    }

    async fn set(&self, request: Request<v1::SetScheduleRequest>) -> Changed {
        let caller = Caller::of(&request);
        let v1::SetScheduleRequest { name, spec, options } = request.into_inner();
        let verb = ScheduleVerb::Set(Arc::new(schedule::parse_spec(spec)?));
        change(&self.api, caller, v1::ScheduleRequest { name, options }, verb).await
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
    api.expect_feature(Feature::Schedules, "schedule")?;
    let written = api.write(&caller, request.options, verb.on(&name)).await?;
    let schedule = schedule::named(&written.view.state, &name, caller.wall_time(), 1);
    Ok(Response::new(v1::ScheduleResponse { revision: written.revision.0, schedule }))
}
