//! Links to the page from elsewhere, such as a message.

use crate::route::Route;

/// What a link shows.
#[derive(Debug, Clone, Copy)]
pub enum LinkTarget<'a> {
    /// The whole cluster.
    Overview,
    /// A group, by its name.
    Group(&'a str),
    /// A rollout, by its id.
    Rollout(&'a str),
    /// A node, by its name.
    Node(&'a str),
}

impl LinkTarget<'_> {
    /// The absolute URL below `page_url`, which ends with a slash.
    #[must_use]
    pub fn url(self, page_url: &str) -> String {
        let route = match self {
            Self::Overview => Route::default(),
            Self::Group(name) => Route::of_group(name),
            Self::Rollout(id) => Route::of_rollout(id),
            Self::Node(name) => Route::of_node(name),
        };
        format!("{page_url}{}", route.href().trim_start_matches("./"))
    }
}
