//! What needs a person. The peer decides what that is, and which actions help.

use maud::{Markup, html};
use rollcall_proto::v1;

use super::ahead::followers;
use super::changes::changes;
use super::codes::in_words;
use super::words::{advice, age, badge, group_link, node_link, rollout_link};

/// One concern, with `details` above its buttons.
pub fn card(concern: &v1::Concern, now: Option<v1::Moment>, details: &Markup, buttons: &Markup) -> Markup {
    let is_error = concern.severity == "error";
    let useful: Vec<&v1::Advice> = concern.advice.iter().filter(|advice| advice.action != "none").collect();
    let id = format!("concern-{}-{}-{}", concern.kind, concern.group, concern.node);
    html! {
        article.card.needs.(if is_error { "bad" } else { "warn" }) id=(id) {
            p.why { (badge(&concern.severity)) " " (in_words(&concern.summary)) }
            p.soft {
                @if !concern.group.is_empty() { (group_link(&concern.group)) " " }
                @if !concern.rollout_id.is_empty() { (rollout_link(&concern.rollout_id)) " " }
                @if !concern.node.is_empty() { (node_link(&concern.node)) " " }
                @if concern.since.is_some() { "· for " (age(now, concern.since)) }
            }
            @if !concern.cause.is_empty() { p { strong { "Cause: " } (in_words(&concern.cause)) } }
            (details)
            @if let Some((best, others)) = useful.split_first() {
                p.advice { strong { "What to do: " } (advice(&best.text)) }
                @for other in others { p.soft { "Or: " (advice(&other.text)) } }
            }
            (buttons)
        }
    }
}

/// The actions of each concern. Several may advise the same one, and only the first of them gets its button.
pub fn buttons_of(concerns: &[v1::Concern]) -> impl Iterator<Item = (&v1::Concern, Vec<v1::Action>)> {
    concerns.iter().enumerate().map(|(index, concern)| (concern, unless_offered(&concern.actions, &concerns[..index])))
}

/// The actions that none of the concerns has.
pub fn unless_offered(actions: &[v1::Action], concerns: &[v1::Concern]) -> Vec<v1::Action> {
    let is_offered = |action: &v1::Action| concerns.iter().any(|concern| concern.actions.contains(action));
    actions.iter().filter(|action| !is_offered(action)).cloned().collect()
}

/// What a person must know to approve or promote the group's rollout.
pub fn grounds(group: &v1::GroupSummary) -> Markup {
    let Some(rollout) = &group.rollout else { return html! {} };
    match rollout.status() {
        v1::RolloutStatus::AwaitingApproval if !rollout.notes.is_empty() => {
            html! { p { strong { "What changes:" } } (changes(&rollout.notes)) }
        }
        v1::RolloutStatus::AwaitingPromotion => followers(group),
        _ => html! {},
    }
}
