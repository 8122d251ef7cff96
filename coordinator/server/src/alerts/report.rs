//! Turns the selected alerts of a group into the report that enters the log: one entry for each name.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use reqwest::Url;
use rollcall_ident::escape_controls;
use rollcall_rollout::{Alert, AlertReport, MAX_LISTED_ALERTS, Watch};

use super::api::FiringAlert;

/// BOUND: the texts of one alert in the log.
const MAX_NAME_BYTES: usize = 128;
const MAX_LABELS_BYTES: usize = 300;
const MAX_LINK_BYTES: usize = 1_500;

/// Builds the report. Each alert comes with whether its list fails a rollout. The silences in `outlived` hide nothing.
///
/// A name keeps the example that `watch` has for as long as that fires, so alerts that come and go beside it log nothing.
pub(super) fn report_of<'a>(
    selected: impl Iterator<Item = (&'a FiringAlert, bool)>,
    watch: &Watch,
    outlived: &BTreeSet<String>,
) -> AlertReport {
    let known = |name: &String| watch.alerts.as_ref().and_then(|alerts| alerts.get(name)).map(|(alert, _)| alert);
    let weight = |alert: &Alert| {
        let is_example = known(&alert.name).is_some_and(|known| known.labels == alert.labels);
        (!alert.is_silenced, alert.fails, is_example)
    };
    let mut by_name: BTreeMap<String, Alert> = BTreeMap::new();
    for (firing, fails) in selected {
        let name = name_of(firing);
        let is_silenced = firing.status.silenced_by.iter().flatten().any(|id| !outlived.contains(id));
        let alert = match known(&name) {
            Some(known) if is_silenced => Alert { is_silenced, ..known.clone() },
            // One that is silenced in the first answer is older than the rollout.
            None if is_silenced && watch.alerts.is_some() => continue,
            known => {
                let labels = labels_of(firing);
                // Each Prometheus of a pair sends its own link.
                let link = known.filter(|it| it.labels == labels).map_or_else(|| link_of(firing), |it| it.link.clone());
                Alert { name, labels, link, fails, is_silenced }
            }
        };
        if by_name.get(&alert.name).is_none_or(|other| weight(&alert) > weight(other)) {
            by_name.insert(alert.name.clone(), alert);
        }
    }
    let mut alerts: Vec<Alert> = by_name.into_values().collect();
    alerts.sort_by_key(|alert| Reverse((!alert.is_silenced, alert.fails, known(&alert.name).is_some())));
    let has_unlisted = alerts.get(MAX_LISTED_ALERTS).is_some_and(|alert| !alert.is_silenced);
    alerts.truncate(MAX_LISTED_ALERTS);
    alerts.sort_by(|a, b| a.name.cmp(&b.name));
    AlertReport::Answered { alerts, has_unlisted }
}

/// Whether the report would change the watch.
pub(super) fn is_news(report: &AlertReport, watch: &Watch) -> bool {
    let is_known = match report {
        AlertReport::Unanswered(problem) => watch.problem.as_ref() == Some(problem),
        AlertReport::Answered { alerts, has_unlisted } => {
            let has_alerts = watch.alerts.as_ref().is_some_and(|it| it.values().map(|(alert, _)| alert).eq(alerts));
            watch.problem.is_none() && watch.has_unlisted == *has_unlisted && has_alerts
        }
    };
    !is_known || !watch.is_answered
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
    use rollcall_ident::Revision;
    use serde_json::json;

    use super::*;

    fn firing(name: &str, node: &str, silenced_by: &[&str]) -> FiringAlert {
        let labels = json!({ "alertname": name, "node": node });
        serde_json::from_value(json!({ "labels": labels, "status": { "silencedBy": silenced_by } })).unwrap()
    }

    fn listed(alerts: &[FiringAlert], watch: &Watch) -> Vec<Alert> {
        let outlived = BTreeSet::from(["outlived".to_owned()]);
        match report_of(alerts.iter().map(|alert| (alert, true)), watch, &outlived) {
            AlertReport::Answered { alerts, .. } => alerts,
            AlertReport::Unanswered(problem) => panic!("{problem}"),
        }
    }

    fn watching(alerts: Vec<Alert>) -> Watch {
        let mut watch = Watch::default();
        watch.alerts = Some(alerts.into_iter().map(|alert| (alert.name.clone(), (alert, Revision(1)))).collect());
        watch
    }

    #[test]
    fn further_alerts_of_a_known_name_change_nothing() {
        let first = listed(&[firing("Slow", "b", &[])], &Watch::default());
        let watch = watching(first.clone());
        assert_eq!(listed(&[firing("Slow", "a", &[]), firing("Slow", "b", &[])], &watch), first);
        assert_eq!(listed(&[firing("Slow", "a", &[])], &watch)[0].labels, "node=\"a\"");
    }

    #[test]
    fn silenced_alert_is_listed_only_if_it_is_old_and_an_outlived_silence_hides_nothing() {
        assert!(listed(&[firing("Slow", "a", &["person"])], &Watch::default())[0].is_silenced);
        let none = watching(Vec::new());
        assert_eq!(listed(&[firing("Slow", "a", &["person", "outlived"])], &none), []);
        let shown = listed(&[firing("Slow", "a", &["outlived"])], &none);
        assert!(!shown[0].is_silenced);
        assert!(listed(&[firing("Slow", "a", &["person"])], &watching(shown))[0].is_silenced);
    }

    #[test]
    fn texts_are_bounded_and_links_are_only_of_the_web() {
        let mut alert = firing(&"ü\x1b".repeat(9_000), &"\n".repeat(9_000), &[]);
        alert.generator_url = "javascript:alert(1)".to_owned();
        let [Alert { name, labels, link, .. }] = &listed(&[alert], &Watch::default())[..] else { panic!("one alert") };
        assert!(name.len() <= MAX_NAME_BYTES + 3 && labels.len() <= MAX_LABELS_BYTES + 3 && link.is_empty());
        assert!(!name.contains(char::is_control) && !labels.contains(char::is_control));
    }
}
