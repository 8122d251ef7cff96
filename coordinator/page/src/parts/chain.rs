//! The answer of `explain`: why something waits, and what to do.

use maud::{Markup, html};
use rollcall_proto::v1;

use super::words::{advice, age, plain, subject};

/// The first link as a sentence, and the others as its causes. The same cause or advice stands only once.
pub fn explanation(chain: &[v1::Explanation], now: Option<v1::Moment>) -> Markup {
    let Some((first, causes)) = chain.split_first() else { return html! {} };
    let has_advice = |index: usize| {
        let text = &chain[index].released_by;
        !text.is_empty()
            && text != "no action needed"
            && !chain[..index].iter().any(|earlier| earlier.released_by == *text)
    };
    let is_new = |index: usize| {
        !chain[..index]
            .iter()
            .any(|earlier| earlier.subject == chain[index].subject && earlier.text == chain[index].text)
    };
    html! {
        p.why { (sentence(&first.text)) @if lasts(first) { span.soft { " · for " (age(now, first.since)) } } }
        @if !causes.is_empty() {
            ul.causes {
                @for (index, cause) in causes.iter().enumerate().filter(|(index, _)| is_new(index + 1)) {
                    li {
                        (subject(&cause.subject)) ": " (plain(&cause.text))
                        @if has_advice(index + 1) { div.soft { (advice(&cause.released_by)) } }
                    }
                }
            }
        }
        @if has_advice(0) { p.advice { strong { "What to do: " } (advice(&first.released_by)) } }
    }
}

/// The other links carry the time of the view, or of an end.
fn lasts(link: &v1::Explanation) -> bool {
    !matches!(link.reason.as_str(), "no_target" | "no_members" | "ended" | "settled" | "not_settled")
}

/// Begins a text of `explain` with a capital, unless it begins with a name.
pub fn sentence(text: &str) -> String {
    let text = plain(text);
    if let Some(causes) = text.strip_prefix("it is paused: ") {
        return format!("It is paused: {}", causes.replace('_', " "));
    }
    match text.strip_prefix("it").filter(|rest| rest.starts_with(' ') || rest.starts_with("s ")) {
        Some(rest) => format!("It{rest}"),
        None => text.into_owned(),
    }
}
