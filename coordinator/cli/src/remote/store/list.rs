//! Reads what the peers store.

use rollcall_ident::PackageName;
use rollcall_proto::v1;

use crate::display::view::List;
use crate::input::args::ReadArgs;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{read_options, stores};
use crate::remote::pages::{OnePage, all_pages};

/// The stored releases of one package or of all, in ident order.
pub async fn list_stored(app: &App, package: Option<&PackageName>) -> Result<Vec<v1::StoredRelease>, Failure> {
    Ok(list_with(app, package, &ReadArgs::default()).await?.items)
}

/// Like [`list_stored`], with the options of a read and with the revision.
pub async fn list_with(
    app: &App,
    package: Option<&PackageName>,
    read: &ReadArgs,
) -> Result<List<v1::StoredRelease>, Failure> {
    let package = package.map(ToString::to_string).unwrap_or_default();
    all_pages(None, async |page_size, page_token| {
        let options = read_options(read);
        let page =
            list(app, v1::ListStoredRequest { package: package.clone(), options, page_size, page_token }).await?;
        Ok(OnePage { revision: page.revision, items: page.releases, next_token: page.next_page_token })
    })
    .await
}

/// The store's limits and how much of it is used. Ignore the answer's releases.
pub async fn read_usage(app: &App, read: &ReadArgs) -> Result<v1::ListStoredResponse, Failure> {
    list(app, v1::ListStoredRequest { options: read_options(read), page_size: 1, ..Default::default() }).await
}

async fn list(app: &App, request: v1::ListStoredRequest) -> Result<v1::ListStoredResponse, Failure> {
    app.client.call(request, async |channel, request| stores(channel).list(request).await).await
}
