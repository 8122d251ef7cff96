//! Shortens a text for people, and splits neither a word nor a command.

/// The text in at most `max_chars` characters. An ellipsis marks a cut. Only a text without a space is cut within a word.
#[must_use]
pub fn shortened(text: &str, max_chars: usize) -> String {
    if text.chars().count() <= max_chars {
        return text.to_owned();
    }
    let end = text.char_indices().nth(max_chars.saturating_sub(1)).map_or(0, |(index, _)| index);
    let (kept, dropped) = text.split_at(end);
    // Half a command may run, and do something else.
    let is_in_command = kept.matches('`').count() % 2 == 1 && dropped.contains('`');
    let boundary = match (is_in_command, dropped.starts_with(' ')) {
        (true, _) => kept.rfind('`'),
        (false, true) => None,
        (false, false) => kept.rfind(' '),
    };
    format!("{}…", kept[..boundary.unwrap_or(end)].trim_end_matches([' ', ',', ';', ':']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cut_is_between_words_and_outside_commands() {
        let text = "für m1, run `rollcall node remove m1 --force` now";
        assert_eq!(shortened(text, 49), text);
        assert_eq!(shortened(text, 48), "für m1, run `rollcall node remove m1 --force`…");
        assert_eq!(shortened(text, 45), "für m1, run…");
        assert_eq!(shortened(text, 12), "für m1, run…");
        assert_eq!(shortened(text, 11), "für m1…");
        assert_eq!(shortened("ääää", 3), "ää…");
    }
}
