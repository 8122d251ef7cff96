//! The links that security adds to a chain.

use super::{APPLY_GROUP, Chain};
use crate::derived::advice::{Action, Advice, AdviceList};
use crate::model::access::{Role, SecurityMode};
use crate::model::log::Stamp;
use crate::model::state::{Group, Node, Rollout, State};
use crate::rules::access::is_same_person;

/// BOUND: approvers named in one link.
const MAX_APPROVERS: usize = 5;

/// Says who may approve a rollout.
pub(super) fn approval_advice(state: &State, rollout: &Rollout) -> AdviceList {
    let starters = Vec::from_iter(state.starters_of(rollout));
    let approve = Advice::run(Action::Approve { rollout: rollout.id });
    let group = rollout.awaited_approvals().next().unwrap_or(&rollout.group);
    let role = if *group == rollout.group { "someone".to_owned() } else { format!("an approver of {group}") };
    let who = format!(" as {role} other than {}", starters.join(", "));
    if state.access().mode != SecurityMode::Secure {
        return approve.remark(who).into();
    }
    let approvers = state.access().users.iter().filter(|(name, user)| {
        let has_right = user.grant.has(Role::Approver) && user.grant.groups.allow(group.as_str());
        let has_started = starters.iter().any(|starter| is_same_person(starter, name.as_str()));
        has_right && !has_started && !user.is_suspended && !user.keys.is_empty()
    });
    let names: Vec<&str> = approvers.take(MAX_APPROVERS).map(|(name, _)| name.as_str()).collect();
    if names.is_empty() {
        let invite = Advice::manual("invite an approver").when("nobody else may approve it, so");
        approve.remark(who).or(invite).or(Advice::shown_by("rollcall invite user --help", "how"))
    } else {
        approve.remark(format!("{who}, such as {}", names.join(", "))).into()
    }
}

pub(crate) fn allow_operators() -> Action {
    Action::Run { line: format!("{APPLY_GROUP} --allow-operators") }
}

impl Chain<'_> {
    /// Adds that operators can't start the group's next rollout.
    pub(super) fn admin_only(&mut self, group: &Group) {
        if self.state.is_admin_only(&group.name) {
            let text = "it runs on a peer's machine, so only admins may change it or start its rollouts".to_owned();
            let by = Advice::manual("ask an admin to do it")
                .when("if you are no admin,")
                .or(Advice::new("ask one to run", allow_operators()));
            self.link(1, format!("group {}", group.name), "group_hosts_peer", text, self.state.now, by);
        }
    }

    /// Adds, once, that a disconnected node would be refused.
    pub(super) fn missing_key(&mut self, node: &Node, since: Stamp, depth: u32) {
        const REASON: &str = "key_missing";
        let (access, subject) = (self.state.access(), format!("node {}", node.name));
        let is_secure = access.mode == SecurityMode::Secure;
        let is_refused = is_secure || access.nodes.get(&node.id).is_some_and(|enrolled| !enrolled.allows_clear);
        let is_listed = self.links.iter().any(|link| link.reason == REASON && link.subject == subject);
        if let Some(by) = self.state.advice_on_key(node).filter(|_| is_refused && !is_listed) {
            self.link(depth, subject, REASON, "its agent is refused until it has a valid key".to_owned(), since, by);
        }
    }
}
