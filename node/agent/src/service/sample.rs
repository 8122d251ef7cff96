//! Takes one sample of a service: its health, role, priority, replica sets and other facts.

mod facts;
mod role;
mod safeguards;
mod sets;
mod status_file;

use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::ReleaseIdent;
use rollcall_steps::{Health, Hook, ServiceFacts};

use crate::context::service::{ServiceContext, new_token};
use crate::host::process::Exit;
use crate::tools::hooks::{HookEnd, HookReason};
use crate::tools::releases::Release;
use crate::tools::site::{Site, can_ask_any};
use facts::read_facts;
pub(super) use facts::read_voters;
use role::{Role, known_role, read_role};
pub(crate) use safeguards::has_own_guard;
use safeguards::read_safeguards;
use sets::{known_sets, read_sets};
use status_file::StatusFile;

/// A service without a health check counts as healthy after this much uptime.
pub(super) const UP_IS_HEALTHY_AFTER: Duration = Duration::from_secs(5);

/// BOUND: the length of a detail, which appears in reports and table cells.
pub(super) const DETAIL_BYTES: usize = 200;

/// The result of one sample.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Sample {
    pub health: Health,
    pub detail: String,
    pub primary: bool,
    pub priority: Option<u64>,
    pub facts: ServiceFacts,
    pub sites: Vec<Site>,
}

/// Samples the service with the hooks of `release`. Its process has run for `up`. A `known_priority` takes the place of the `suitability` hook.
pub(super) async fn take_sample(
    context: &Arc<ServiceContext>,
    release: &ReleaseIdent,
    up: Duration,
    known_priority: Option<u64>,
) -> Sample {
    let status_file = context.layout.status();
    let release = match context.load(release) {
        Ok(release) => release,
        Err(error) => {
            let (detail, primary) = (error.to_string(), known_role(&status_file));
            let facts = ServiceFacts { sets: known_sets(&status_file), ..ServiceFacts::default() };
            return Sample { health: Health::Unknown, detail, primary, priority: None, facts, sites: Vec::new() };
        }
    };
    // Run both hooks concurrently, so that a hanging `suitability` does not delay the start of the health check.
    let priority = async {
        if known_priority.is_some() {
            return known_priority;
        }
        let end = run(context, &release, Hook::Suitability).await.filter(|end| end.exit == Exit::Code(0))?;
        parse_priority(last_line(&end.output.stdout))
    };
    let (check, priority) = tokio::join!(run(context, &release, Hook::HealthCheck), priority);
    let (health, detail) = match &check {
        Some(end) => health_of(end),
        None if up >= UP_IS_HEALTHY_AFTER => (Health::Healthy, String::new()),
        None => (Health::Unknown, "just started; it has no health-check hook".to_owned()),
    };
    let status_file = StatusFile::load(&status_file);
    let Role { is_primary, problem } = read_role(check.as_ref(), &status_file);
    let facts = ServiceFacts { sets: read_sets(check.as_ref(), &status_file), ..read_facts(check.as_ref(), &release) };
    let progress = Some(facts.progress.clone()).filter(|progress| !detail.contains(progress));
    let detail: Vec<String> =
        [problem, progress, Some(detail)].into_iter().flatten().filter(|text| !text.is_empty()).collect();
    let detail = detail.join("; ").chars().take(DETAIL_BYTES).collect();
    let words = check.as_ref().and_then(|end| end.output.status_lines.get("sites")).unwrap_or_default();
    let sites: Vec<Site> = words.split_whitespace().filter_map(Site::parse).collect();
    context.node.sites.note_release(&context.group, release.path.clone());
    let has_sites = can_ask_any(&sites) && !context.node.sites.gives_no_page(&context.group);
    let facts = ServiceFacts { safeguards: read_safeguards(&release, has_sites), ..facts };
    Sample { health, detail, primary: is_primary, priority, facts, sites }
}

async fn run(context: &Arc<ServiceContext>, release: &Release, hook: Hook) -> Option<HookEnd> {
    let run = context.hook_run(release, hook, HookReason::Start, None, new_token())?;
    let end = run.run().await;
    context.note_log_file(release, hook, &end.output);
    if hook == Hook::HealthCheck {
        context.note_started_units(&end);
    }
    Some(end)
}

/// Maps a check's exit code to health and detail: 0 healthy, 1 warning, 2 critical, anything else unknown.
fn health_of(end: &HookEnd) -> (Health, String) {
    let health = match &end.exit {
        Exit::Code(0) => Health::Healthy,
        Exit::Code(1) => Health::Warning,
        Exit::Code(2) => Health::Critical,
        Exit::Code(_) | Exit::Signal(_) | Exit::TimedOut(_) | Exit::CutOff | Exit::NotStarted(_) => Health::Unknown,
    };
    // A check names its log file first, and may then hang.
    let message = Some(last_line(&end.output.tail))
        .filter(|line| !line.starts_with("status log_file=") && !line.starts_with("status progress="))
        .unwrap_or("");
    let detail = match (&end.exit, message) {
        (Exit::Code(0), _) => String::new(),
        (Exit::Code(1 | 2), message) if !message.is_empty() => message.to_owned(),
        (exit, "") => format!("health-check {exit}"),
        (exit, message) => format!("health-check {exit}: {message}"),
    };
    (health, detail)
}

fn last_line(text: &str) -> &str {
    text.lines().rev().map(str::trim).find(|line| !line.is_empty()).unwrap_or("")
}

/// Parses a priority. Accepts decimals such as `100.0`.
fn parse_priority(text: &str) -> Option<u64> {
    let of_number = |number: f64| (number.is_finite() && number >= 0.0).then(|| number.round() as u64);
    text.parse().ok().or_else(|| text.parse().ok().and_then(of_number))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tools::hooks::HookOutput;

    fn end(exit: Exit, tail: &str) -> HookEnd {
        HookEnd { exit, output: HookOutput::of(tail), took: Duration::ZERO }
    }

    #[test]
    fn exit_codes_become_health() {
        for (code, health) in [
            (0, Health::Healthy),
            (1, Health::Warning),
            (2, Health::Critical),
            (3, Health::Unknown),
            (75, Health::Unknown),
        ] {
            assert_eq!(health_of(&end(Exit::Code(code), "")).0, health, "{code}");
        }
        assert_eq!(health_of(&end(Exit::TimedOut(Duration::from_secs(10)), "")).0, Health::Unknown);
        assert_eq!(health_of(&end(Exit::Code(2), "lag 7 s\nlink down\n")).1, "link down");
    }

    #[test]
    fn a_priority_may_be_written_as_a_fraction() {
        let cases =
            [("42", Some(42)), ("100.0", Some(100)), ("99.6", Some(100)), ("-1", None), ("high", None), ("", None)];
        for (text, priority) in cases {
            assert_eq!(parse_priority(text), priority, "{text:?}");
        }
        assert_eq!(parse_priority("18446744073709551615"), Some(u64::MAX));
    }
}
