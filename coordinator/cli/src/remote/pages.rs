//! Fetches and sorts paginated lists.

use rollcall_ident::{StableSort as _, natural_key};

use crate::display::view::List;
use crate::input::failure::Failure;

/// BOUND: items per page, well below the message size limit.
const LARGEST_PAGE: usize = 500;

/// One page, as a service gave it.
pub struct OnePage<T> {
    pub revision: u64,
    pub items: Vec<T>,
    pub next_token: String,
}

/// Fetches pages by `fetch(page_size, page_token)` until there is none left or `limit` items have come.
/// The revision is the last page's.
pub async fn all_pages<T>(
    limit: Option<usize>,
    fetch: impl AsyncFn(u32, String) -> Result<OnePage<T>, Failure>,
) -> Result<List<T>, Failure> {
    let limit = limit.unwrap_or(usize::MAX);
    let mut list = List { revision: 0, items: Vec::new() };
    let mut token = String::new();
    loop {
        let wanted = limit.saturating_sub(list.items.len()).clamp(1, LARGEST_PAGE);
        let page = fetch(u32::try_from(wanted).unwrap_or(u32::MAX), token.clone()).await?;
        list.revision = page.revision;
        list.items.extend(page.items);
        // Stop at a repeated token, which would loop forever.
        if page.next_token.is_empty() || page.next_token == token || list.items.len() >= limit {
            list.items.truncate(limit);
            return Ok(list);
        }
        token = page.next_token;
    }
}

/// Sorts by name, with `redis-2` before `redis-10`, and then applies the limit. Peers list names in byte order.
pub fn in_natural_order<T>(mut list: List<T>, limit: Option<usize>, name: fn(&T) -> &str) -> List<T> {
    list.items.stable_sort_by_key(|item| natural_key(name(item)));
    list.items.truncate(limit.unwrap_or(usize::MAX));
    list
}
