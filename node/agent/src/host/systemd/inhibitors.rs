//! Asks logind who holds a lock against shutdowns, as `systemd-inhibit` takes one. root's own reboot would ignore it.

use std::time::Duration;

use super::is_running;
use super::tool::ask_logind;

/// logind keeps a file there for each lock.
const LOCK_FOLDER: &str = "/run/systemd/inhibit";

/// BOUND: one question to logind.
const QUERY_LIMIT: Duration = Duration::from_secs(30);

/// What blocks a shutdown, in words. A lock that can't be read counts as one.
pub async fn shutdown_inhibitor() -> Option<String> {
    // Without a lock, logind need not even be installed.
    if !is_running() || std::fs::read_dir(LOCK_FOLDER).ok()?.next().is_none() {
        return None;
    }
    let words = ask_logind("call", "ListInhibitors", QUERY_LIMIT).await.ok().and_then(|text| shlex::split(&text));
    words.map_or_else(|| Some("an inhibitor lock that logind does not describe".to_owned()), |words| blocker_in(&words))
}

/// After the signature and the count, each lock has six words.
fn blocker_in(words: &[String]) -> Option<String> {
    words.get(2..)?.chunks(6).find_map(|lock| {
        let [what, who, why, mode, _user, pid] = lock else { return None };
        let blocks = mode.starts_with("block") && what.split(':').any(|action| action == "shutdown");
        blocks.then(|| format!("the inhibitor lock of {who} (process {pid}: {why})"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lock_that_blocks_a_shutdown_counts() {
        let others =
            r#"a(ssssuu) 3 "shutdown" "upgrades" "stop first" "delay" 0 7 "sleep" "player" "music" "block" 1000 8"#;
        let blocker = |text: &str| blocker_in(&shlex::split(text).unwrap());
        assert_eq!(blocker(others), None);
        let with_backup = format!(r#"{others} "idle:shutdown" "backup" "to \"tape\"" "block" 0 9"#);
        assert_eq!(blocker(&with_backup).unwrap(), r#"the inhibitor lock of backup (process 9: to "tape")"#);
    }
}
