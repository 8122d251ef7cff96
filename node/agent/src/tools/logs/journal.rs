//! Calls `journalctl` for a unit, and parses its records.

use jiff::Timestamp;
use rollcall_ident::mask_secrets;
use serde_json::Value;
use tokio::process::Command;

use super::{Entry, Extent};
use crate::host::systemd::{Bus, UnitName, last_records, sync_journal};

/// The command that prints the unit's records, each as one line of JSON, and a remark if they lack its output.
pub(super) async fn command(unit: &UnitName, extent: Extent) -> (Command, Option<Entry>) {
    let state = Bus::default().read(unit.as_str()).await.ok();
    // The journal does not know aliases.
    let (id, settings) =
        state.map_or_else(|| (unit.to_string(), Default::default()), |state| (state.id, state.command));
    sync_journal().await;
    let mut command = Command::new("journalctl");
    command.args(["--quiet", "--no-pager", "--all", "--output=json", "--output-fields=MESSAGE,_PID"]);
    command.arg(format!("--unit={id}")).args(extent.follows.then_some("--follow"));
    if !settings.log_namespace.is_empty() {
        command.arg(format!("--namespace=+{}", settings.log_namespace));
    }
    // Versions of journalctl differ in how they combine the two limits, so `parse` applies `since` too.
    match (extent.line_count, extent.since) {
        (Some(count), _) => command.arg(format!("--lines={count}")),
        (None, Some(since)) => command.arg("--no-tail").arg(format!("--since=@{}", since.as_second().max(0))),
        (None, None) => command.arg("--no-tail"),
    };
    let remark = match settings.output.as_str() {
        "file" | "append" | "truncate" => {
            Some("the unit's StandardOutput= is a file; name it with the setting log_file")
        }
        "null" => Some("the unit's StandardOutput= discards its output"),
        _ => None,
    };
    (command, remark.map(|text| Entry::Note(text.to_owned())))
}

/// The last lines that the unit's own processes wrote, from `since` on. Secrets are masked.
pub(crate) async fn last_output(unit: &str, line_count: u32, since: Option<Timestamp>) -> String {
    let records = last_records(unit, line_count).await;
    let entries = records.lines().filter_map(|record| parse(record.as_bytes(), since)).flatten();
    let text_of = |entry| if let Entry::Line { text, .. } = entry { Some(text + "\n") } else { None };
    mask_secrets(&entries.filter_map(text_of).collect::<String>())
}

/// The entries of one record, or `None` if it is not valid.
pub(super) fn parse(record: &[u8], since: Option<Timestamp>) -> Option<Vec<Entry>> {
    let record: Value = serde_json::from_slice(record).ok()?;
    let at = Timestamp::from_microsecond(record["__REALTIME_TIMESTAMP"].as_str()?.parse().ok()?).ok()?;
    if since.is_some_and(|since| at < since) {
        return Some(Vec::new());
    }
    let message = match &record["MESSAGE"] {
        Value::String(text) => text.clone(),
        // A message with control characters is a list of bytes.
        bytes => String::from_utf8_lossy(&serde_json::from_value::<Vec<u8>>(bytes.clone()).ok()?).into_owned(),
    };
    let lines = message.lines().map(|line| Entry::Line { text: line.to_owned(), at: Some(at) });
    let is_of_systemd = record["_PID"] == "1";
    Some(lines.chain((!is_of_systemd).then_some(Entry::WrittenAt(at))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_gives_its_lines_unless_it_is_too_old() {
        let at = Timestamp::from_second(7).unwrap();
        let line = |text: &str| Entry::Line { text: text.to_owned(), at: Some(at) };
        let own = br#"{"__REALTIME_TIMESTAMP":"7000000","_PID":"42","MESSAGE":[27,97,10,98]}"#;
        assert_eq!(parse(own, Some(at)).unwrap(), [line("\x1ba"), line("b"), Entry::WrittenAt(at)]);
        assert_eq!(parse(own, Timestamp::from_second(8).ok()).unwrap(), []);
        let of_systemd = br#"{"__REALTIME_TIMESTAMP":"7000000","_PID":"1","MESSAGE":"Started."}"#;
        assert_eq!(parse(of_systemd, None).unwrap(), [line("Started.")]);
    }
}
