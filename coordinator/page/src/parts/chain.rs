//! The answer of `explain`: why something waits, and what to do.

use maud::{Markup, html};
use rollcall_proto::v1;

use super::words::{advice, age, lasted_ms, plain, subject};

/// An ordinary stop or soak ends sooner, and must not tempt anybody to force it.
const DRASTIC_AFTER_MS: u64 = 60_000;

/// The first link as a sentence, and the others as its causes. The same cause or advice stands only once.
pub fn explanation(chain: &[v1::Explanation], now: Option<v1::Moment>) -> Markup {
    let Some((first, causes)) = chain.split_first() else { return html! {} };
    let has_advice = |index: usize| {
        let text = &chain[index].released_by;
        let is_timely = !is_drastic(text) || lasted_ms(now, chain[index].since) >= DRASTIC_AFTER_MS;
        !text.is_empty()
            && text != "no action needed"
            && is_timely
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

fn is_drastic(advice: &str) -> bool {
    ["--kill", "token revoke", "skip the hook"].iter().any(|words| advice.contains(words))
}

/// The other links carry the time of the view, or of an end.
fn lasts(link: &v1::Explanation) -> bool {
    !matches!(link.reason.as_str(), "no_target" | "no_members" | "ended" | "settled" | "not_settled")
}

/// Begins a text of `explain` with a capital, unless it begins with a name.
pub fn sentence(text: &str) -> String {
    let text = plain(text);
    if let Some(causes) = text.strip_prefix("it is paused: ") {
        return format!("It is paused: {}", causes.replace('_', " ").replace("operator", "by an operator"))
            .replace(": by", " by");
    }
    match text.strip_prefix("it").filter(|rest| rest.starts_with(' ') || rest.starts_with("s ")) {
        Some(rest) => format!("It{rest}"),
        None => text.into_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn force_is_suggested_only_after_a_long_wait() {
        let at = |cluster_time_ms| Some(v1::Moment { cluster_time_ms, ..Default::default() });
        let released_by = "wait for the stop, or use `--kill`".to_owned();
        let chain = [v1::Explanation { released_by, since: at(1_000), ..Default::default() }];
        let is_suggested = |now| explanation(&chain, at(now)).into_string().contains("--kill");
        assert_eq!([2_000, 61_000].map(is_suggested), [false, true]);
    }
}
