//! `--watch` of `package upload` and `package promote`: whether each group that follows the channel gets the release.
//!
//! The peers say how far each group is, whichever command has started its rollout. A repeated job thus takes the same
//! path as the first one. The groups' rollouts run side by side, and are watched one after the other.

use std::collections::BTreeMap;
use std::time::Duration;

use rollcall_ident::{PackageName, ReleaseIdent};
use rollcall_proto::v1;
use serde::Serialize;
use tokio::time::Instant;

use crate::display::output::duration;
use crate::display::view::{DeploymentView, List};
use crate::flows::live::{self, Patience};
use crate::input::args::Format;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::channels;

/// The releases that a command puts into a channel.
pub struct Promoted {
    /// The highest of each package, which is the one that a group takes.
    releases: BTreeMap<PackageName, ReleaseIdent>,
    channel: String,
}

/// The command's document.
#[derive(Serialize)]
struct WithDeployments<'a, T> {
    #[serde(flatten)]
    view: &'a T,
    /// `null` without `--watch`.
    deployments: Option<&'a [DeploymentView]>,
}

/// Prints the result of a command that has followed no rollout.
pub fn show_unwatched(view: &impl Serialize, text: &str, app: &App) -> Outcome {
    app.output.show_change(&WithDeployments { view, deployments: None }, text).map(|()| Exit::Done)
}

impl Promoted {
    pub fn new<'a>(idents: impl IntoIterator<Item = &'a String>, channel: &str) -> Result<Self, Failure> {
        let mut releases = BTreeMap::new();
        for ident in idents {
            let release: ReleaseIdent = ident.parse().map_err(Failure::failed)?;
            let highest = releases.entry(release.package().clone()).or_insert_with(|| release.clone());
            if release.cmp_by_version(highest).is_gt() {
                *highest = release;
            }
        }
        Ok(Self { releases, channel: channel.to_owned() })
    }

    /// Asks how far each group is. Call it before the promotion too, so that peers which can't answer refuse that.
    pub async fn list_deployments(&self, app: &App) -> Result<List<DeploymentView>, Failure> {
        let mut list = List { revision: 0, items: Vec::new() };
        for release in self.releases.values() {
            let response = self.ask(&release.to_string(), "", app).await?;
            list.revision = response.revision;
            list.items.extend(response.deployments.into_iter().map(DeploymentView::from));
        }
        Ok(list)
    }

    /// Whether the channel lacks one of the releases.
    pub async fn lacks_one(&self, app: &App) -> Result<bool, Failure> {
        let request = v1::ListChannelsRequest::default();
        let listed = app.client.call(request, async |channel, request| channels(channel).list(request).await).await?;
        let channel = listed.channels.into_iter().find(|channel| channel.name == self.channel).unwrap_or_default();
        let is_there = |release: &ReleaseIdent| channel.releases.iter().any(|held| held.ident == release.to_string());
        Ok(!self.releases.values().all(is_there))
    }

    async fn ask(&self, ident: &str, group: &str, app: &App) -> Result<v1::ListDeploymentsResponse, Failure> {
        let request = v1::ListDeploymentsRequest {
            ident: ident.to_owned(),
            channel: self.channel.clone(),
            group: group.to_owned(),
            options: None,
        };
        // During an upgrade of the peers, any one that has been upgraded can answer.
        for _ in 0..app.client.addresses().count() {
            let call = app
                .client
                .call(request.clone(), async |channel, request| channels(channel).list_deployments(request).await);
            match call.await {
                Err(failure) if failure.is_refusal("unimplemented") => app.client.prefer_another(),
                answer => return answer,
            }
        }
        Err(Failure::Refused {
            reason: "unimplemented".to_owned(),
            message: "--watch needs a peer of version 0.8 or later".to_owned(),
            hint: Some("leave it out, and run `rollcall rollout status ID --watch` for each rollout".to_owned()),
        })
    }

    /// Prints the result of the promotion. With `watch`, it follows the rollouts, and a document comes at the end.
    pub async fn show(&self, view: &impl Serialize, text: &str, watch: bool, app: &App) -> Outcome {
        if !watch {
            return show_unwatched(view, text, app);
        }
        let is_table = app.output.format() == Format::Table;
        if is_table {
            app.output.line(&app.output.page().without_revision(text)).map_err(without_success)?;
        }
        let mut deployments = self.list_deployments(app).await?.items;
        let outcome = self.follow_all(&mut deployments, app).await;
        let shown = if is_table {
            deployments.iter().filter_map(success_line).try_for_each(|line| app.output.line(&line))
        } else {
            app.output.show_change(&WithDeployments { view, deployments: Some(&deployments) }, "")
        };
        outcome.and_then(|exit| shown.map(|()| exit))
    }

    async fn follow_all(&self, deployments: &mut [DeploymentView], app: &App) -> Outcome {
        let ends_at = app.config.watch_timeout.map(|limit| Instant::now() + limit);
        for deployment in deployments.iter_mut() {
            if self.follow(deployment, ends_at, app).await? == Exit::Interrupted {
                return Ok(Exit::Interrupted);
            }
        }
        self.judge(deployments, app)
    }

    /// Watches a group's rollout, and any that replaces it with the same release, such as one with a new configuration.
    async fn follow(&self, deployment: &mut DeploymentView, ends_at: Option<Instant>, app: &App) -> Outcome {
        while let Some(id) = deployment.rollout_id.clone().filter(|_| deployment.state == "rolling_out") {
            let failure = match watch_until(&id, ends_at, app).await {
                Ok(Exit::Interrupted) => return Ok(Exit::Interrupted),
                Ok(_) => None,
                Err(closed @ Failure::OutputClosed) => return Err(without_success(closed)),
                Err(failure) => Some(failure),
            };
            let answer = self.ask(&deployment.ident, &deployment.group, app).await;
            let now = match (answer, &failure) {
                (Ok(answer), _) => answer.deployments.into_iter().next().map(DeploymentView::from),
                (Err(_), Some(Failure::TimedOut(_))) => None,
                (Err(unanswered), _) => return Err(unanswered),
            };
            // The group may have left the channel.
            if let Some(now) = now {
                *deployment = now;
            }
            let is_same_rollout = deployment.rollout_id.as_ref() == Some(&id);
            match failure {
                // The group has got the release, even if it has moved on since.
                None if is_same_rollout && deployment.reason.as_deref() != Some("no_member_updated") => {
                    (deployment.state, deployment.reason, deployment.detail) = ("deployed".to_owned(), None, None);
                }
                Some(Failure::TimedOut(_)) if deployment.state == "rolling_out" => break,
                Some(Failure::Failed(text) | Failure::RolledBack(text))
                    if is_same_rollout && deployment.state == "rolling_out" =>
                {
                    deployment.state = "not_deployed".to_owned();
                    deployment.reason = Some("needs_operator".to_owned());
                    deployment.detail = Some(text);
                }
                Some(other) if is_same_rollout && deployment.state == "rolling_out" => return Err(other),
                _ => {}
            }
        }
        Ok(Exit::Done)
    }

    /// A group that has not got its release weighs more than one that may still get it.
    fn judge(&self, deployments: &[DeploymentView], app: &App) -> Outcome {
        let mut failures = Vec::new();
        let mut unfinished = Vec::new();
        for deployment in deployments {
            let DeploymentView { group, ident, running_count, member_count, .. } = deployment;
            let detail = deployment.detail.as_deref().unwrap_or(&deployment.state);
            match deployment.state.as_str() {
                "deployed" if *member_count == 0 => app.output.note(&format!("warning: {group} has no members")),
                "deployed" if running_count < member_count => {
                    app.output.note(&format!(
                        "warning: some members of {group} don't run {ident}; see `rollcall explain {group}`"
                    ));
                }
                "deployed" | "excluded" => {}
                "rolling_out" => unfinished.push(format!(
                    "{group} is still rolling out {ident}; `rollcall explain {}` says what it waits on",
                    deployment.rollout_id.as_deref().unwrap_or(group)
                )),
                _ => failures.push(format!("{group} has not got {ident}: {detail}")),
            }
        }
        for release in self.releases.values().map(ToString::to_string) {
            let counts = |deployment: &&DeploymentView| deployment.ident == release && deployment.state != "excluded";
            let mut counted = deployments.iter().filter(counts).peekable();
            let channel = &self.channel;
            if counted.peek().is_none() {
                failures.push(format!("{release} is not deployed, because no group takes it from {channel}"));
            } else if counted.all(|deployment| deployment.state == "deployed" && deployment.member_count == 0) {
                failures.push(format!(
                    "{release} is not deployed, because the groups that follow {channel} have no members"
                ));
            }
        }
        if !failures.is_empty() {
            failures.extend(unfinished);
            return Err(Failure::Failed(failures.join("\n  ")));
        }
        if !unfinished.is_empty() {
            let limit = duration(app.config.watch_timeout.unwrap_or_default());
            return Err(Failure::TimedOut(format!("after {limit}, {}", unfinished.join("\n  "))));
        }
        Ok(Exit::Done)
    }
}

/// Watches one rollout. `--timeout` is the limit for all rollouts together.
async fn watch_until(id: &str, ends_at: Option<Instant>, app: &App) -> Outcome {
    let subject = id.parse().map_err(|_| Failure::incomplete_answer("the rollout's id"))?;
    let remaining = ends_at.map(|ends_at| ends_at.saturating_duration_since(Instant::now()));
    if remaining == Some(Duration::ZERO) {
        return Err(Failure::TimedOut(String::new()));
    }
    let limited = remaining.map(|remaining| app.with_watch_timeout(remaining));
    live::watch_within_command(&subject, Patience::default(), limited.as_ref().unwrap_or(app)).await
}

/// A closed pipe gives exit code 0, which here would claim a deployment.
fn without_success(failure: Failure) -> Failure {
    match failure {
        Failure::OutputClosed => Failure::Failed("stdout was closed during the watch; the rollouts go on".to_owned()),
        other => other,
    }
}

fn success_line(deployment: &DeploymentView) -> Option<String> {
    let DeploymentView { group, ident, running_count, member_count, .. } = deployment;
    (deployment.state == "deployed" && *member_count > 0)
        .then(|| format!("{group} runs {ident} on {running_count} of {member_count} members"))
}
