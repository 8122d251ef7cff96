//! Warns about a channel name that is probably another spelling of an existing one.

use rollcall_proto::v1;

use crate::input::args::ReadArgs;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{channels, read_options};

/// Names the channels that differ from `name` only in case, or in `-` and `_`.
///
/// `outcome` is that of the call which used the name. The warning is only advice, so a failure to list is ignored.
pub async fn warn_of_similar<T>(name: &str, outcome: &Result<T, Failure>, app: &App) {
    if name.is_empty() || outcome.as_ref().is_err_and(|failure| !failure.is_refusal("unknown_channel")) {
        return;
    }
    let request = v1::ListChannelsRequest { options: read_options(&ReadArgs::default()) };
    let listed = app.client.call(request, async |channel, request| channels(channel).list(request).await).await;
    let plain = |name: &str| name.to_ascii_lowercase().replace('_', "-");
    for other in listed.into_iter().flat_map(|listed| listed.channels).map(|channel| channel.name) {
        if other != name && plain(&other) == plain(name) {
            app.output.note(&format!("warning: {name} and {other} are different channels; did you mean {other}?"));
        }
    }
}
