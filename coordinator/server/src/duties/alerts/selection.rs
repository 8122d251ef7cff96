//! Which alerts a group's lists select.
//!
//! Alertmanager evaluates each matcher without an insertion. In the others, `{{node}}` and a label stand for those of any
//! member. That would be too long for a request, so the leader compiles them once and evaluates them itself.

use std::collections::BTreeSet;

use rollcall_rollout::{Group, State};

use super::api::FiringAlert;
use crate::messages::matcher::{Insertion, LabelTest, Matcher, Matchers, Template};
use crate::messages::pattern::{MAX_GROUP_BYTES, Pattern, escape};

/// One list of matchers.
#[derive(Default)]
pub(super) struct Selector {
    /// The matchers for Alertmanager.
    pub filters: Vec<String>,
    /// The list is one of `fail_on_alerts`.
    pub fails: bool,
    /// Those filters that the leader can evaluate too.
    fixed: Vec<(Matcher, LabelTest)>,
    of_members: Vec<MemberMatcher>,
}

enum MemberMatcher {
    /// All members are out, so the matcher has this result for every alert.
    Constant(bool),
    Compiled {
        name: String,
        is_equal: bool,
        pattern: Box<Pattern>,
    },
}

/// The selectors of a group's lists. Blocks.
///
/// # Errors
/// A list can't be compiled.
pub(super) fn selectors_of(state: &State, group: &Group) -> Result<Vec<Selector>, String> {
    let holding = group.policy.hold_on_alerts.iter().map(|text| (text, false));
    let lists = holding.chain(group.policy.fail_on_alerts.iter().map(|text| (text, true)));
    let mut bytes_left = MAX_GROUP_BYTES;
    let compile = |(text, fails): (&String, bool)| {
        let mut selector = Selector { fails, ..Selector::default() };
        for template in Matchers::parse(text)?.0 {
            match template.fill(|_| Vec::new()) {
                Ok(matcher) => selector.add_filter(matcher),
                Err(_) => selector.of_members.push(MemberMatcher::compile(&template, state, group, &mut bytes_left)?),
            }
        }
        Ok(selector)
    };
    lists.map(compile).collect()
}

/// Whether selectors that were compiled for the group in `before` still hold in `now`. Only the changes are read.
/// `None` stands for a compilation that has failed.
pub(super) fn still_hold(selectors: Option<&[Selector]>, before: (&State, &Group), now: (&State, &Group)) -> bool {
    let ((earlier_state, earlier), (state, group)) = (before, now);
    let has_same_members = || {
        let mut changed = earlier_state.nodes().changes(state.nodes());
        earlier.members == group.members
            && changed.all(|(_, was, is)| {
                was.zip(is).is_none_or(|(was, is)| {
                    was.name == is.name && was.labels == is.labels && was.out.is_some() == is.out.is_some()
                })
            })
    };
    earlier.policy.hold_on_alerts == group.policy.hold_on_alerts
        && earlier.policy.fail_on_alerts == group.policy.fail_on_alerts
        && (selectors.is_some_and(|all| all.iter().all(|selector| selector.of_members.is_empty()))
            || has_same_members())
}

/// A missing label is empty.
pub(super) fn meets_all(alert: &FiringAlert, tests: &[LabelTest]) -> bool {
    tests.iter().all(|test| test.accepts(alert.labels.get(&test.name).map_or("", String::as_str)))
}

impl Selector {
    pub fn add_filter(&mut self, matcher: Matcher) {
        self.filters.push(matcher.to_filter());
        self.fixed.extend(matcher.compile().ok().map(|test| (matcher, test)));
    }

    /// Whether an alert may meet both this list and a silence's. It can't if one demands a value that the other refuses.
    pub fn may_share_an_alert_with(&self, matchers: &[Matcher], tests: &[LabelTest]) -> bool {
        let refuses = |test: &LabelTest, demand: &Matcher| {
            demand.is_equal && !demand.is_regex && demand.name == test.name && !test.accepts(&demand.value)
        };
        !self.fixed.iter().any(|(own, own_test)| {
            matchers.iter().any(|other| refuses(own_test, other)) || tests.iter().any(|other| refuses(other, own))
        })
    }

    /// Whether an alert that meets the filters also meets the other matchers. A missing label is empty.
    pub fn selects(&self, alert: &FiringAlert) -> bool {
        self.of_members.iter().all(|matcher| match matcher {
            MemberMatcher::Constant(result) => *result,
            MemberMatcher::Compiled { name, is_equal, pattern } => {
                pattern.matches(alert.labels.get(name).map_or("", String::as_str)) == *is_equal
            }
        })
    }
}

impl MemberMatcher {
    fn compile(template: &Template, state: &State, group: &Group, bytes_left: &mut usize) -> Result<Self, String> {
        // A machine under repair has alerts for which no release is to blame.
        let members = || state.members(group).map(|(node, _)| node).filter(|node| node.out.is_none());
        let values = |insertion: &Insertion| {
            let values: BTreeSet<String> = members().filter_map(|node| insertion.value_on(node)).collect();
            values.into_iter().collect()
        };
        let matcher = match template.fill(values) {
            Ok(matcher) => matcher,
            Err(Insertion::Label(key)) if members().next().is_some() => {
                return Err(format!(
                    "the leader can't ask, because no member has the label {key}; add the label, or correct the group's lists"
                ));
            }
            Err(_) => return Ok(Self::Constant(!template.is_equal())),
        };
        let pattern =
            Pattern::compile(&if matcher.is_regex { matcher.value } else { escape(&matcher.value) }, *bytes_left)?;
        *bytes_left = bytes_left.saturating_sub(pattern.size_in_bytes());
        Ok(Self::Compiled { name: matcher.name, is_equal: matcher.is_equal, pattern: Box::new(pattern) })
    }
}
