//! Fetches the status of the peers.

use rollcall_proto::v1;

use crate::input::args::ReadArgs;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{clusters, read_options};

pub async fn fetch_status(read: &ReadArgs, app: &App) -> Result<v1::ClusterStatusResponse, Failure> {
    let request = v1::ClusterStatusRequest { options: read_options(read) };
    app.client.call(request, async |channel, request| clusters(channel).status(request).await).await
}
