//! Compares the output that a page shows with the real output.

/// The units of measured amounts.
const UNITS: [&str; 4] = ["bytes", "KiB", "MiB", "ms"];

/// Whether every line of `shown` occurs in `real`, in order. A page may leave out lines, and `…` stands for any words.
/// Spacing is ignored, and so is what differs from run to run: ids, revisions, times, sizes, and lines of progress.
pub fn matches(shown: &str, real: &str) -> bool {
    let real = words(real);
    let mut rest = &real[..];
    let parts = shown.lines().filter(|line| !varies(line)).flat_map(|line| line.split('…'));
    for part in parts.map(words).filter(|part| !part.is_empty()) {
        let Some(start) = rest.windows(part.len()).position(|window| window == part) else { return false };
        rest = &rest[start + part.len()..];
    }
    true
}

/// Whether the line depends on timing, or on which peer leads.
fn varies(line: &str) -> bool {
    match words(line)[..] {
        // Of a watch's lines, only the rollout's end is certain.
        ["<time>", "<id>", "running" | "rolling" | "paused", ..] | ["rollcall-node", "waiting", ..] => true,
        ["<time>", subject, ..] => subject != "<id>",
        _ => [" ago ", " checks over ", " primary last"].iter().any(|text| line.contains(text)),
    }
}

fn words(text: &str) -> Vec<&str> {
    let mut words: Vec<&str> = Vec::new();
    let split = text.split(|c: char| c.is_whitespace() || "(),;=`\"".contains(c));
    for word in split.map(|word| word.trim_end_matches([':', '.'])).filter(|word| !word.is_empty()) {
        if UNITS.contains(&word)
            && let Some(amount) = words.last_mut()
            && amount.parse::<f64>().is_ok()
        {
            *amount = "<amount>";
            continue;
        }
        words.push(placeholder(words.last().copied(), word).unwrap_or_else(|| without_upload_time(word)));
    }
    words
}

/// The releases of `adopt`, `upgrade` and `package init` have the origin `local`, and get their timestamp at the upload.
/// Tables shorten any release to its version and its timestamp.
fn without_upload_time(word: &str) -> &str {
    let is_timestamp = |text: &str| text.len() == 14 && text.parse::<u64>().is_ok();
    match word.rsplit_once('/') {
        Some((release, last)) if is_timestamp(last) && (release.starts_with("local/") || !release.contains('/')) => {
            release
        }
        _ => word,
    }
}

fn placeholder(previous: Option<&str>, word: &str) -> Option<&'static str> {
    let is_number = |text: &str| text.parse::<u64>().is_ok();
    let is_digits_and = |others: &str| {
        word.starts_with(|c: char| c.is_ascii_digit()) && word.chars().all(|c| c.is_ascii_digit() || others.contains(c))
    };
    let is_hexadecimal = word.chars().all(|c| c.is_ascii_hexdigit() || c == '-');
    if is_hexadecimal && [16, 32, 36, 64].contains(&word.len()) {
        Some("<random>")
    } else if ["rollcall-peer-", "rollcall-node-", "rollcall-user-"].iter().any(|start| word.starts_with(start)) {
        Some("<invitation>")
    } else if word.split_once('@').is_some_and(|(user, _)| ["root", "anna"].contains(&user)) {
        Some("<user>")
    } else if is_number(word) {
        matches!(previous, Some("revision" | "--expected-revision" | "fence" | "peer")).then_some("<number>")
    } else if word.strip_prefix(['r', 'f']).is_some_and(is_number) {
        Some("<id>")
    } else if is_digits_and("dhms") {
        Some("<duration>")
    } else {
        is_digits_and("-:TZ").then_some("<time>")
    }
}

#[test]
fn ids_times_and_spacing_may_differ() {
    assert!(matches("r7 paused at revision 9 (for 2s)", "r41 paused at\n  revision 57 (for 1m3s)"));
    assert!(matches("local/app/1.0/20260101000000", "local/app/1.0/20270203040506"));
    assert!(matches("key b8856cd97180f50a of anna@m1 (834 bytes)", "key 31717462669e97ab of root@m2 (1.2 KiB)"));
    assert!(matches("12:00:00  r7  running, 0 of 1 done\n12:00:01  m1  succeeded (1/1)\nend", "end"));
    assert!(matches("saved  file", "saved  file\nbytes  13320"));
    assert!(matches("a … d\nf", "a b c d\ne\nf"));
}

#[test]
fn words_counts_versions_and_order_must_agree() {
    for (shown, real) in [
        ("healthy", "unhealthy"),
        ("3 of 3", "2 of 3"),
        ("1.1.0", "1.0.0"),
        ("a\nb", "b\na"),
        ("12:00:00  r7  succeeded, 3 of 3 done", "12:00:00  r7  stopped, 2 of 3 done"),
    ] {
        assert!(!matches(shown, real), "{shown:?} matches {real:?}");
    }
}
