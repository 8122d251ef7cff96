//! The address of a view. All of a view's state is in it, so a link shows the same to somebody else.

use rollcall_proto::v1;
use rollcall_proto::v1::view_request::Query;
use serde::{Deserialize, Serialize};

use crate::{Problem, ProblemKind};

/// The views.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ViewName {
    #[default]
    Overview,
    Rollout,
    Nodes,
    Node,
    History,
    Updates,
    Schedule,
}

impl ViewName {
    pub const ALL: [Self; 7] =
        [Self::Overview, Self::Rollout, Self::Nodes, Self::Node, Self::History, Self::Updates, Self::Schedule];

    /// Relative to the page's base.
    pub fn path(self) -> &'static str {
        match self {
            Self::Overview => "",
            Self::Rollout => "rollout",
            Self::Nodes => "nodes",
            Self::Node => "node",
            Self::History => "history",
            Self::Updates => "updates",
            Self::Schedule => "schedule",
        }
    }
}

macro_rules! route {
    ($($filter:ident),+) => {
        /// A view with its filters. An empty filter is not set.
        #[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
        #[serde(default)]
        pub struct Route {
            #[serde(skip_serializing)]
            pub view: ViewName,
            $(#[serde(skip_serializing_if = "String::is_empty")]
            pub $filter: String,)+
        }
    };
}

route! { id, group, name, node, rollout, by, standing, condition, kind, people, package, label, from, before }

impl Route {
    pub fn to(view: ViewName) -> Self {
        Self { view, ..Self::default() }
    }

    pub fn of_group(group: &str) -> Self {
        Self { group: group.to_owned(), ..Self::to(ViewName::Rollout) }
    }

    pub fn of_rollout(id: &str) -> Self {
        Self { id: id.to_owned(), ..Self::to(ViewName::Rollout) }
    }

    pub fn of_step(rollout_id: &str, node: &str) -> Self {
        Self { node: node.to_owned(), ..Self::of_rollout(rollout_id) }
    }

    pub fn of_schedule(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::to(ViewName::Schedule) }
    }

    pub fn of_node(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::to(ViewName::Node) }
    }

    /// Reads a query. Its `view` is the overview unless it names another.
    pub fn parse(query: &str) -> Result<Self, Problem> {
        serde_urlencoded::from_str(query)
            .map_err(|error| Problem::new(ProblemKind::Invalid, format!("the address: {error}")))
    }

    pub fn filters(&self) -> String {
        serde_urlencoded::to_string(self).expect("every field is text")
    }

    /// The relative URL.
    pub fn href(&self) -> String {
        let filters = self.filters();
        format!("./{}{}{filters}", self.view.path(), if filters.is_empty() { "" } else { "?" })
    }

    /// A query from which [`Self::parse`] gets the view too.
    pub fn as_query(&self) -> String {
        let view = serde_urlencoded::to_string([("view", self.view)]).expect("a view is text");
        format!("{view}&{}", self.filters())
    }

    /// The request behind [`ViewName::Updates`].
    pub fn updates_request(&self, counts_only: bool) -> Result<v1::UpdatesRequest, Problem> {
        let words = |text: &str| Vec::from_iter(text.split([',', ' ']).filter(|it| !it.is_empty()).map(str::to_owned));
        let label = |text: String| {
            let invalid = || Problem::new(ProblemKind::Invalid, format!("label: {text:?} is not KEY=VALUE"));
            text.split_once('=').map(|(key, value)| (key.to_owned(), value.to_owned())).ok_or_else(invalid)
        };
        let query = Some(v1::UpdatesQuery {
            packages: words(&self.package),
            security: !self.kind.is_empty(),
            ..v1::UpdatesQuery::default()
        });
        let labels = words(&self.label).into_iter().map(label).collect::<Result<_, _>>()?;
        Ok(v1::UpdatesRequest { nodes: words(&self.node), labels, query, counts_only, refresh: false })
    }

    pub fn query(&self) -> Result<Query, Problem> {
        let Self { id, group, name, node, rollout, by, standing, condition, kind, .. } = self.clone();
        let from = number("from", &self.from)?;
        Ok(match self.view {
            ViewName::Overview => Query::Overview(v1::OverviewQuery { name, from, ..Default::default() }),
            ViewName::Rollout => {
                Query::Rollout(v1::RolloutQuery { rollout_id: id, group, by, standing, name, from, node })
            }
            ViewName::Nodes => Query::Nodes(v1::NodesQuery { name, group, condition, from }),
            // The agents' answers are no view. This one only gives the page its frame.
            ViewName::Updates => Query::Nodes(v1::NodesQuery::default()),
            ViewName::Node => Query::Node(v1::NodeQuery { node: name }),
            ViewName::Schedule => Query::Schedule(v1::ScheduleQuery { name, node, from }),
            ViewName::History => Query::History(v1::HistoryQuery {
                group,
                node,
                rollout_id: rollout,
                kind,
                people_only: !self.people.is_empty(),
                before_revision: number("before", &self.before)?,
            }),
        })
    }
}

/// An empty text is 0.
pub fn number<T: std::str::FromStr + Default>(field: &str, text: &str) -> Result<T, Problem> {
    let invalid = |_| Problem::new(ProblemKind::Invalid, format!("{field}: {text:?} is not a whole number"));
    if text.trim().is_empty() { Ok(T::default()) } else { text.trim().parse().map_err(invalid) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_filter_survives_its_url() {
        let route = Route { name: "a&view=history <b> ü/../".to_owned(), ..Route::of_group("web.default") };
        assert_eq!(Route::parse(&route.as_query()).unwrap(), route);
        assert_eq!(route.href(), "./rollout?group=web.default&name=a%26view%3Dhistory+%3Cb%3E+%C3%BC%2F..%2F");
        assert_eq!(Route::default().href(), "./");
    }
}
