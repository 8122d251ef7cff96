//! Fetches the status of the peers.

use rollcall_ident::Feature;
use rollcall_proto::v1;

use crate::input::args::ReadArgs;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{clusters, read_options};

/// Refuses `what` while a peer of 0.7 could get the request, and would ignore that part of it.
pub async fn expect_feature(feature: Feature, what: &str, app: &App) -> Result<(), Failure> {
    if feature.is_in(fetch_status(&ReadArgs::default(), app).await?.feature_level) {
        return Ok(());
    }
    Err(Failure::Failed(format!("{what} needs version 0.8 on every peer; see `rollcall cluster status`")))
}

pub async fn fetch_status(read: &ReadArgs, app: &App) -> Result<v1::ClusterStatusResponse, Failure> {
    let request = v1::ClusterStatusRequest { options: read_options(read) };
    app.client.call(request, async |channel, request| clusters(channel).status(request).await).await
}
