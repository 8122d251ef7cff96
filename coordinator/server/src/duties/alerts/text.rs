//! The texts of an alert that enter the log. They are bounded, and have no control characters.

use reqwest::Url;
use rollcall_ident::escape_controls;
use rollcall_rollout::Alert;

use super::api::FiringAlert;

/// BOUND: the texts of one alert in the log.
const MAX_NAME_BYTES: usize = 128;
const MAX_LABELS_BYTES: usize = 300;
const MAX_LINK_BYTES: usize = 1_500;

/// The hexadecimal digits of a digest.
const DIGEST_LENGTH: usize = 24;

pub(super) fn alert_of(alert: &FiringAlert, fails: bool) -> Alert {
    Alert { name: name_of(alert), labels: labels_of(alert), link: link_of(alert), fails, is_silenced: false }
}

/// The key of its entry in a watch. It depends on all labels, also on those that the text leaves out.
pub(super) fn key_of(alert: &FiringAlert) -> String {
    format!("{}\n{}", name_of(alert), digest_of(alert.labels.iter().flat_map(|(name, value)| [name, value])))
}

/// FORMAT: the state stores these digests, and a leader of a later version must compute the same.
pub(super) fn digest_of(texts: impl Iterator<Item = impl AsRef<str>>) -> String {
    let mut hasher = blake3::Hasher::new();
    for text in texts {
        // UTF-8 never has this byte.
        hasher.update(text.as_ref().as_bytes()).update(&[0xff]);
    }
    hasher.finalize().to_hex()[..DIGEST_LENGTH].to_owned()
}

fn name_of(alert: &FiringAlert) -> String {
    let name = alert.labels.get("alertname").map(|name| name.trim()).filter(|name| !name.is_empty());
    printable(name.unwrap_or("unnamed"), MAX_NAME_BYTES)
}

fn labels_of(alert: &FiringAlert) -> String {
    let mut text = String::new();
    for (name, value) in alert.labels.iter().filter(|(name, _)| *name != "alertname") {
        if text.len() > MAX_LABELS_BYTES {
            break;
        }
        let comma = if text.is_empty() { "" } else { ", " };
        text.push_str(&format!("{comma}{name}=\"{}\"", &value[..value.floor_char_boundary(MAX_LABELS_BYTES)]));
    }
    printable(&text, MAX_LABELS_BYTES)
}

/// Only a link to the web, without credentials.
fn link_of(alert: &FiringAlert) -> String {
    let is_plain =
        |url: &Url| matches!(url.scheme(), "http" | "https") && url.username().is_empty() && url.password().is_none();
    let url = Url::parse(&alert.generator_url).ok().filter(is_plain).map(String::from);
    url.filter(|url| url.len() <= MAX_LINK_BYTES).unwrap_or_default()
}

fn printable(text: &str, max_bytes: usize) -> String {
    let text = escape_controls(&text[..text.floor_char_boundary(max_bytes + 4)]);
    if text.len() <= max_bytes {
        text.into_owned()
    } else {
        format!("{}…", &text[..text.floor_char_boundary(max_bytes)])
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn firing(name: &str, node: &str) -> FiringAlert {
        serde_json::from_value(json!({ "labels": { "alertname": name, "node": node }, "status": {} })).unwrap()
    }

    #[test]
    fn texts_are_bounded_and_links_are_only_of_the_web() {
        let mut alert = firing(&"ü\x1b".repeat(9_000), &"\n".repeat(9_000));
        alert.generator_url = "javascript:alert(1)".to_owned();
        let Alert { name, labels, link, .. } = alert_of(&alert, true);
        assert!(name.len() <= MAX_NAME_BYTES + 3 && labels.len() <= MAX_LABELS_BYTES + 3 && link.is_empty());
        assert!(!name.contains(char::is_control) && !labels.contains(char::is_control));
    }

    #[test]
    fn alerts_that_differ_only_beyond_their_text_have_different_keys() {
        let [first, second] = ["1", "2"].map(|end| firing("Errors", &("n".repeat(9_000) + end)));
        assert_eq!(alert_of(&first, true), alert_of(&second, true));
        assert_ne!(key_of(&first), key_of(&second));
    }
}
