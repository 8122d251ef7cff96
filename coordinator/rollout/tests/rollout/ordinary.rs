//! Shortens the golden scripts' output to one line for each ordinary step or join.

/// The events of an ordinary step, in order. `*` matches one word, and `?` marks an optional line.
const STEP: &[&str] = &[
    "granted",
    "preparing",
    "draining",
    "stopping",
    "? healthy → critical",
    "installing",
    "starting",
    "runs *",
    "* → unknown",
    "verifying",
    "unknown → healthy",
    "stayed healthy through its soak",
    "succeeded",
];

/// The events of an ordinary join.
const JOIN: &[&str] = &["connected to peer *", "is a member of *"];

/// One event as it is printed: `11 a granted`.
#[derive(Clone, Copy)]
struct Line<'a> {
    whole: &'a str,
    revision: &'a str,
    node: &'a str,
    text: &'a str,
}

/// Replaces each ordinary step and join with one line. A step's line takes the position of its last event, which
/// preserves the order of completion. Its fence shows when it began.
pub fn shorten(output: &str) -> String {
    let mut lines: Vec<Option<String>> = output.lines().map(|line| Some(line.to_owned())).collect();
    let parsed: Vec<Line> = output.lines().map(Line::parse).collect();
    for (first, line) in parsed.iter().enumerate() {
        let after = || parsed.iter().enumerate().skip(first + 1).filter(|(_, other)| other.node == line.node);
        if line.text == "joined" {
            let rest: Vec<_> = after().take(JOIN.len()).collect();
            if let Some(words) = matched(JOIN, &rest) {
                lines[first] = Some(format!("{} joined {} through peer {}", line.prefix(), words[1], words[0]));
                rest.iter().for_each(|(at, _)| lines[*at] = None);
            }
        } else if let Some((rollout, fence)) =
            line.text.strip_prefix("got the token of ").and_then(|text| text.split_once(" with fence "))
        {
            let end = format!("gave up the token with fence {fence}");
            let Some((last, _)) = after().find(|(_, other)| other.text == end) else { continue };
            let step: Vec<_> = after().take_while(|(at, _)| *at < last).collect();
            if let Some(words) = matched(STEP, &step) {
                lines[last] =
                    Some(format!("{} updated to {} by {rollout} with fence {fence}", parsed[last].prefix(), words[0]));
                lines[first] = None;
                step.iter().for_each(|(at, _)| lines[*at] = None);
            }
        }
    }
    lines.into_iter().flatten().map(|line| line + "\n").collect()
}

impl<'a> Line<'a> {
    fn parse(whole: &'a str) -> Self {
        let (revision, rest) = whole.split_once(' ').unwrap_or_default();
        let (node, text) = rest.split_once(' ').unwrap_or_default();
        Self { whole, revision, node, text }
    }

    fn prefix(&self) -> &'a str {
        &self.whole[..self.revision.len() + 1 + self.node.len()]
    }
}

/// If `lines` match `pattern` exactly, returns the words that matched each `*`.
fn matched<'a>(pattern: &[&str], lines: &[(usize, &Line<'a>)]) -> Option<Vec<&'a str>> {
    let (mut lines, mut words) = (lines.iter().map(|(_, line)| line.text).peekable(), Vec::new());
    for expected in pattern {
        let (is_optional, expected) = expected.strip_prefix("? ").map_or((false, *expected), |rest| (true, rest));
        let (before, after) = expected.split_once('*').unwrap_or((expected, ""));
        let found = lines.next_if(|text| {
            let word = text.strip_prefix(before).and_then(|text| text.strip_suffix(after));
            word.is_some_and(|word| word.is_empty() != expected.contains('*') && !word.contains(' '))
        });
        match found {
            Some(text) if expected.contains('*') => words.push(&text[before.len()..text.len() - after.len()]),
            Some(_) => {}
            None if is_optional => {}
            None => return None,
        }
    }
    lines.next().is_none().then_some(words)
}

#[test]
fn only_ordinary_steps_and_joins_are_shortened() {
    let joined = "4 a joined\n4 a connected to peer 1\n4 a is a member of x.y\n";
    assert_eq!(shorten(joined), "4 a joined x.y through peer 1\n");
    let step = "5 a got the token of r4 with fence 5\n5 a granted\n6 a preparing\n7 a draining\n8 a stopping\n\
        8 b critical → healthy\n9 a installing\n10 a starting\n11 a runs x/y/1/2\n11 a critical → unknown\n\
        12 a verifying\n13 a unknown → healthy\n14 a stayed healthy through its soak\n15 a succeeded\n\
        15 a gave up the token with fence 5\n";
    assert_eq!(shorten(step), "8 b critical → healthy\n15 a updated to x/y/1/2 by r4 with fence 5\n");
    let rebooted = step.replace("9 a installing\n", "9 a installing\n9 a rebooting\n9 a installing\n");
    assert_eq!(shorten(&rebooted), rebooted);
    let under_way = step.replace("15 a gave up the token with fence 5\n", "");
    assert_eq!(shorten(&under_way), under_way);
}
