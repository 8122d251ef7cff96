//! Fetches schedules.

use rollcall_ident::ScheduleName;
use rollcall_proto::v1;

use crate::display::view::{List, ScheduleView};
use crate::input::args::ReadArgs;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{read_options, schedules};

/// Fetches all schedules, or one with its results.
pub async fn fetch(name: Option<&ScheduleName>, read: &ReadArgs, app: &App) -> Result<List<ScheduleView>, Failure> {
    let name = name.map(ToString::to_string).unwrap_or_default();
    let request = v1::ListSchedulesRequest { name, options: read_options(read) };
    let response = app.client.call(request, async |channel, request| schedules(channel).list(request).await).await?;
    Ok(List { revision: response.revision, items: response.schedules.into_iter().map(ScheduleView::from).collect() })
}
