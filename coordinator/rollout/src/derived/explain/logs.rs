//! Names the log that shows why a member has failed.

use rollcall_ident::{GroupName, NodeName};

use crate::derived::advice::Advice;
use crate::model::state::{Phase, StepFailure};

/// `failure` is that of the member's step. Without one, the service itself is in trouble.
pub(crate) fn log_advice(group: &GroupName, node: &NodeName, failure: Option<&StepFailure>) -> Advice {
    match failure.and_then(hook_behind) {
        Some(hook) => Advice::shown_by(format!("rollcall logs {group} {node} --hook {hook}"), "the whole output"),
        None => Advice::shown_by(format!("rollcall logs {group} {node}"), "its log"),
    }
}

/// The log of `install` also has the package manager's output.
fn hook_behind(failure: &StepFailure) -> Option<String> {
    let hook_in = |report: String| Some(report.strip_prefix("hook ")?.split_once(' ')?.0.to_owned());
    let is_name = |hook: &String| hook.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-');
    let named = failure.detail.causes().iter().map(ToString::to_string).find_map(hook_in).filter(is_name);
    named.or((failure.phase == Phase::Installing).then(|| "install".to_owned()))
}
