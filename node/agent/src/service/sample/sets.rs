//! Reads the service's replica sets, from its health check's output or its status file.
//!
//! # Invariants
//! - A list that may be incomplete is never reported, because a member of a missing set could then go down too.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use rollcall_ident::SetNames;
use serde_json::{Map, Value};

use super::status_file::{Content, StatusFile, first_line, from_last_value};
use crate::host::process::Exit;
use crate::tools::hooks::{HookEnd, STATUS_LINE_BYTES, StatusLines};

/// The sets, or why they are unreadable.
type Sets = Result<SetNames, String>;

const KEYS: [&str; 2] = ["sets", "set"];

/// The last report of each service, keyed by its status file. Empty after an agent restart.
static KNOWN: Mutex<BTreeMap<PathBuf, Known>> = Mutex::new(BTreeMap::new());

#[derive(Debug, Default)]
struct Known {
    sets: Option<Sets>,
    /// Whether the sets came from the status file.
    by_file: bool,
}

/// Reads the sets from the health check's output, or else from the status file. `None` if neither names any.
pub(super) fn read_sets(check: Option<&HookEnd>, file: &StatusFile) -> Option<Sets> {
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    known.entry(file.path.clone()).or_default().update(check, file)
}

/// What the last sample has found.
pub(super) fn known_sets(file: &Path) -> Option<Sets> {
    KNOWN.lock().unwrap_or_else(PoisonError::into_inner).get(file)?.sets.clone()
}

/// Whether text that is not TOML has a complete line with sets.
pub(super) fn names_sets(text: &str) -> bool {
    from_last_value(text, is_key).is_some_and(|rest| in_text(rest).is_ok())
}

impl Known {
    fn update(&mut self, check: Option<&HookEnd>, file: &StatusFile) -> Option<Sets> {
        // A killed check may have printed half of its line.
        let completed = check.filter(|end| matches!(end.exit, Exit::Code(_)));
        // A failed check may not have come to its line, and `failure_threshold` can keep its member healthy.
        let has_failed = check.is_some_and(|end| end.exit != Exit::Code(0));
        if let Some(sets) = completed.and_then(|end| in_lines(&end.output.status_lines)) {
            *self = Self { sets: Some(sets.map_err(|problem| format!("health-check: {problem}"))), by_file: false };
        } else if !has_failed || self.by_file || self.sets.is_none() {
            let sets = in_file(&file.content, self.by_file);
            let by_file = matches!(sets, Some(Ok(_))) || (sets.is_some() && self.by_file);
            let sets = sets.map(|sets| sets.map_err(|problem| format!("{}: {problem}", file.name())));
            *self = Self { sets, by_file };
        }
        self.sets.clone()
    }
}

fn is_key(key: &str) -> bool {
    KEYS.iter().any(|known| key.eq_ignore_ascii_case(known))
}

fn in_lines(lines: &StatusLines) -> Option<Sets> {
    united(KEYS.into_iter().filter_map(|key| {
        let too_long = || Err(format!("its line `status {key}=` has more than {STATUS_LINE_BYTES} bytes"));
        lines.get(key).map(|list| if lines.is_cut_off(key) { too_long() } else { in_line_values(list) })
    }))
}

fn in_line_values(values: &str) -> Sets {
    let in_line = |value: &str| match value.split_whitespace().skip(1).find(|word| word.contains('=')) {
        Some(word) => Err(format!("{word:.40} follows the sets, and needs a `status` line of its own")),
        None => in_list(value),
    };
    let lists = values.split('\n').map(in_line).collect::<Result<Vec<_>, _>>()?;
    SetNames::new(lists.iter().flat_map(SetNames::as_slice)).map_err(|problem| problem.to_string())
}

/// A file that `has_named_sets` and now lacks them may be half-written, unless it is valid.
fn in_file(content: &Content, has_named_sets: bool) -> Option<Sets> {
    match content {
        Content::Missing => None,
        Content::Empty => has_named_sets.then(|| Err("it is empty".to_owned())),
        Content::Table(table) => united(table.iter().filter(|(key, _)| is_key(key)).map(|(_, value)| in_value(value))),
        Content::Lines { text, problem } => {
            let of_key = |key: &str| from_last_value(text, |found| found.eq_ignore_ascii_case(key)).map(in_text);
            let has_only_role = !has_named_sets && from_last_value(text, |key| key == "primary").is_some();
            united(KEYS.into_iter().filter_map(of_key)).or_else(|| (!has_only_role).then(|| Err(problem.clone())))
        }
        Content::Unreadable(problem) => Some(Err(problem.clone())),
    }
}

fn united(lists: impl Iterator<Item = Sets>) -> Option<Sets> {
    lists.reduce(|all, more| all?.union(&more?).map_err(|problem| problem.to_string()))
}

/// Reads the value at the start of `rest`, in a file that is not TOML. It must show where it ends.
fn in_text(rest: &str) -> Sets {
    let rest = rest.trim_start_matches([' ', '\t']);
    let ends_list = |line: &str| first_line(line).ends_with(']') || line.trim_end().ends_with(']');
    let line_count =
        if rest.starts_with('[') { rest.lines().position(ends_list).map_or(0, |last| last + 1) } else { 1 };
    let lines = || rest.lines().take(line_count);
    let as_toml = toml::from_str::<Map<String, Value>>(&format!("sets = {}", lines().collect::<Vec<_>>().join("\n")));
    if let Some(value) = as_toml.ok().and_then(|mut table| table.remove("sets")) {
        return in_value(&value);
    }
    let list = lines().map(first_line).collect::<Vec<_>>().join(" ");
    if list.is_empty() || list.ends_with(',') || !(rest.starts_with('[') || rest.contains('\n')) {
        return Err(INCOMPLETE.to_owned());
    }
    in_list(&list)
}

const INCOMPLETE: &str = "its list of sets is incomplete, and should look like sets = [\"a\", \"b\"]";

fn in_value(value: &Value) -> Sets {
    // Partitions and shards often have numbers.
    let name = |value: &Value| match value {
        Value::String(name) => Ok(name.clone()),
        Value::Number(number) if !number.is_f64() => Ok(number.to_string()),
        other => Err(format!("sets has the value {:.40}, and should be a name or a list of names", other.to_string())),
    };
    match value {
        Value::Array(values) => {
            let names = values.iter().map(name).collect::<Result<Vec<_>, _>>()?;
            SetNames::new(names).map_err(|problem| problem.to_string())
        }
        other => in_list(&name(other)?),
    }
}

fn in_list(list: &str) -> Sets {
    let has_open_quote = ['"', '\''].into_iter().any(|quote| list.matches(quote).count() % 2 == 1);
    if has_open_quote || (list.starts_with('[') && !list.ends_with(']')) {
        return Err(INCOMPLETE.to_owned());
    }
    let names = SetNames::from_list(list).map_err(|problem| problem.to_string())?;
    // A script whose query has failed prints an empty value.
    if names.as_slice().is_empty() && !list.starts_with('[') {
        return Err("its list of sets is blank; a member that is in no set reports []".to_owned());
    }
    Ok(names)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::tools::hooks::HookOutput;

    fn named(names: &[&str]) -> Sets {
        Ok(SetNames::new(names).unwrap())
    }

    fn of_file(text: &str) -> Option<Sets> {
        Known::default().update(None, &StatusFile::of(text))
    }

    #[test]
    fn common_spellings_of_sets_are_accepted() {
        for text in [
            "sets = [\"a\", \"7\"]",
            "sets = ['a', 7]\nprimary = true",
            "sets = \"a, 7\"",
            "Sets = \"a\"\nset = 7",
            "\u{feff}sets = [\r\n  \"a\", # the first\r\n  \"7\",\r\n]\r\n",
            "primary = True\r\nsets = [\r\n  \"a\", # the first\r\n  \"7\",\r\n] # all\r\n[labels]\r\nsets = 1",
            "sets = [\"old\"]\nsets = [\"a\", \"7\"]",
            "sets = [a, 7]",
            "sets: a, 7\n",
            "{\"primary\": true, \"sets\": [\"a\", 7]}",
        ] {
            assert_eq!(of_file(text), Some(named(&["a", "7"])), "{text:?}");
        }
        assert_eq!(of_file("sets = []"), Some(named(&[])));
        for text in ["", "primary = true", "primary = True\n", "[labels]\nsets = \"a\""] {
            assert_eq!(of_file(text), None, "{text:?}");
        }
    }

    #[test]
    fn no_beginning_of_a_file_gives_a_shorter_list() {
        for text in [
            "primary = true\nsets = [\n  \"ab\",\n  \"cd\"\n]\n",
            "primary = True\nsets = \"ab, cd\"\n",
            "sets = ab, cd\n",
            "sets = [ab,\ncd]\n",
            "{\"sets\": [\"ab\", \"cd\"]}",
        ] {
            assert_eq!(of_file(text), Some(named(&["ab", "cd"])));
            for end in 0..text.len() {
                let read = of_file(&text[..end]);
                assert!(!matches!(read, Some(Ok(_))) || read == of_file(text), "{:?}: {read:?}", &text[..end]);
            }
        }
    }

    #[test]
    fn lines_add_up_and_a_blank_list_is_unreadable() {
        let read = |stdout| {
            let end = HookEnd { exit: Exit::Code(0), output: HookOutput::of(stdout), took: Duration::ZERO };
            Known::default().update(Some(&end), &StatusFile::of("")).unwrap()
        };
        assert_eq!(read("status sets=a,b\nstatus sets=c\nstatus set=d"), named(&["a", "b", "c", "d"]));
        assert_eq!(read("status sets=[]"), named(&[]));
        for stdout in ["status sets=", "status sets=\"\"", "status sets=a\nstatus sets=", "status sets=a primary=true"]
        {
            assert!(read(stdout).is_err(), "{stdout:?}");
        }
        assert!(of_file("sets = \"\"").unwrap().is_err());
    }

    #[test]
    fn failed_or_killed_check_keeps_its_last_list() {
        let mut known = Known::default();
        let mut read = |exit, stdout| {
            let end = HookEnd { exit, output: HookOutput::of(stdout), took: Duration::ZERO };
            known.update(Some(&end), &StatusFile::of("set = \"file\""))
        };
        assert_eq!(read(Exit::Code(0), "status sets=a,bc"), Some(named(&["a", "bc"])));
        assert_eq!(read(Exit::TimedOut(Duration::from_secs(10)), "status sets=a,b"), Some(named(&["a", "bc"])));
        assert_eq!(read(Exit::Code(2), "no answer"), Some(named(&["a", "bc"])));
        assert_eq!(read(Exit::Code(2), "status set=d\r\n"), Some(named(&["d"])));
        assert_eq!(read(Exit::Code(0), ""), Some(named(&["file"])));
    }
}
