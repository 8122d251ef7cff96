//! The alert that always fires. An Alertmanager that lacks it does not hear from Prometheus.

use super::api::FiringAlert;
use super::selection::meets_all;
use crate::messages::matcher::{LabelTest, Matcher, Matchers, Purpose, check_lists};

/// BOUND: a heartbeat is part of messages.
const MAX_BYTES: usize = 256;

/// Which alerts are the heartbeat.
pub struct Heartbeat {
    /// The matchers for Alertmanager.
    pub filters: Vec<String>,
    tests: Vec<LabelTest>,
}

impl Heartbeat {
    /// Reads an alert's name, or a list of matchers. An empty text is no heartbeat.
    ///
    /// # Errors
    /// Says what is wrong.
    pub fn parse(text: &str) -> Result<Option<Self>, String> {
        let text = text.trim();
        if text.is_empty() {
            return Ok(None);
        }
        if text.len() > MAX_BYTES || text.contains(char::is_control) {
            return Err(format!("expected an alert's name or its matchers, in one line of at most {MAX_BYTES} bytes"));
        }
        let matchers = if text.contains(['=', '~', '{', '"']) {
            matchers_in(text)?
        } else {
            vec![Matcher { name: "alertname".to_owned(), value: text.to_owned(), is_regex: false, is_equal: true }]
        };
        let filters = matchers.iter().map(Matcher::to_filter).collect();
        Ok(Some(Self { filters, tests: matchers.iter().map(Matcher::compile).collect::<Result<_, _>>()? }))
    }

    pub(super) fn matches(&self, alert: &FiringAlert) -> bool {
        meets_all(alert, &self.tests)
    }
}

fn matchers_in(text: &str) -> Result<Vec<Matcher>, String> {
    check_lists("heartbeat", &[text.to_owned()], Purpose::Gate).map_err(|error| error.problem)?;
    let templates = Matchers::parse(text)?.0;
    let matchers: Option<Vec<Matcher>> = templates.iter().map(|template| template.fill(|_| Vec::new()).ok()).collect();
    let matchers = matchers.ok_or("the heartbeat is the same for all nodes, so nothing can be inserted")?;
    // The heartbeat holds nothing, so a wide pattern would switch the gate off.
    if !matchers.iter().any(|matcher| matcher.name == "alertname" && matcher.is_equal && !matcher.is_regex) {
        return Err(r#"the matchers must name one alert, as in alertname="Watchdog""#.to_owned());
    }
    Ok(matchers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heartbeat_is_a_name_or_matchers_that_name_one_alert() {
        let filters = |text| Heartbeat::parse(text).map(|heartbeat| heartbeat.map(|parsed| parsed.filters.join(" ")));
        assert_eq!(filters(" "), Ok(None));
        assert_eq!(filters(" Watchdog\r\n").unwrap().unwrap(), r#"alertname="Watchdog""#);
        assert_eq!(filters("alertname=Watchdog, site=a").unwrap().unwrap(), r#"alertname="Watchdog" site="a""#);
        assert!(filters(r#"alertname=~".+""#).unwrap_err().contains("one alert"));
        assert!(filters("alertname=Watchdog, node={{node}}").unwrap_err().contains("inserted"));
    }
}
