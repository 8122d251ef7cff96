//! Fetches the releases that groups can be moved to.

use std::collections::BTreeMap;

use rollcall_ident::GroupName;
use rollcall_proto::v1;

use crate::display::view::{List, ReleaseView};
use crate::input::args::ReadArgs;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{packages, read_options};

/// Fetches the releases of one group or of all. Warns about nodes that could not list their source.
pub async fn fetch(group: Option<&GroupName>, read: &ReadArgs, app: &App) -> Result<List<ReleaseView>, Failure> {
    let group = group.map(ToString::to_string).unwrap_or_default();
    let request = v1::ListPackagesRequest { group, options: read_options(read), local_only: false };
    let response = app.client.call(request, async |channel, request| packages(channel).list(request).await).await?;
    for listed in &response.groups {
        for (node, problem) in BTreeMap::from_iter(&listed.problems) {
            app.output.note(&format!("warning: {node} did not list the releases of {}: {problem}", listed.group));
        }
    }
    Ok(List { revision: response.revision, items: response.groups.into_iter().flat_map(ReleaseView::all_of).collect() })
}
