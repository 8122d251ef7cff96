//! Tells the author of a TOML file what to write instead of a wrong line.
//!
//! Corrections are found by trial: a likely one replaces the line, and the file is parsed again. This works for every
//! key without a second description of the file's format.

use std::ops::Range;

use serde::de::DeserializeOwned;
use toml::de::DeTable;

/// Replaces serde's names for types with TOML's.
pub fn in_plain_words(message: &str) -> String {
    let is_about_types =
        ["invalid type", "invalid value", "invalid length"].iter().any(|start| message.starts_with(start));
    let expected = match message.rsplit_once(", expected ") {
        Some((_, expected)) if is_about_types => expected,
        _ if message == "wanted string or table" => "a string",
        _ => return message.replace("unknown variant", "unknown value"),
    };
    let expected = match expected {
        "a string" | "path string" => "text in quotes",
        "a sequence" => "a list",
        "a boolean" => "true or false",
        "i32" | "i64" => "a whole number",
        "u16" | "u32" | "u64" | "usize" => "a whole number from 0",
        "a nonzero u32" | "a nonzero u64" | "a nonzero usize" => "a whole number from 1",
        "f64" => "a number",
        name if name == "a map" || name.starts_with("struct ") => "a table",
        other => other,
    };
    format!("expected {expected}")
}

/// The line that holds `offset`, without its line break.
pub fn line_at(text: &str, offset: usize) -> Range<usize> {
    let offset = text.floor_char_boundary(offset);
    let start = text[..offset].rfind('\n').map_or(0, |at| at + 1);
    start..text[offset..].find('\n').map_or(text.len(), |at| offset + at)
}

/// Whether a character looks like a space or like nothing, but is no space to TOML. Web pages and chats insert these.
fn is_odd_space(c: char) -> bool {
    !c.is_ascii() && c.is_whitespace() || matches!(c, '\u{200b}' | '\u{2060}' | '\u{feff}')
}

/// Names such a character, if it causes a syntax error in the line.
pub fn odd_space_in(text: &str, line: &Range<usize>) -> Option<String> {
    // A file may begin with a byte order mark.
    let (_, odd) = text[line.clone()]
        .char_indices()
        .find(|(at, c)| is_odd_space(*c) && (line.start + at, *c) != (0, '\u{feff}'))?;
    DeTable::parse(text).err()?;
    let plain = text[line.clone()].replace(is_odd_space, " ");
    let corrected = format!("{}{plain}{}", &text[..line.start], &text[line.end..]);
    let error_at = DeTable::parse(&corrected).err().and_then(|error| error.span()).map(|span| span.start);
    if error_at.is_some_and(|at| (line.start..=line.start + plain.len()).contains(&at)) {
        return None;
    }
    let name = if matches!(odd, '\u{a0}' | '\u{202f}') { "a no-break space" } else { "an invisible character" };
    Some(format!("the line has {name} (U+{:04X}); replace it with an ordinary space", u32::from(odd)))
}

/// A correction of the line, if one is found.
pub fn correction_of<T: DeserializeOwned>(text: &str, line: &Range<usize>) -> Option<String> {
    let (start, end) = (line.start, line.end);
    let line = text[start..end].replace(is_odd_space, " ");
    let retyped = (line != text[start..end]).then(|| line.trim().to_owned()).filter(|line| !line.is_empty());
    // Prefer a correction that makes the file valid to one that leaves an error on another line.
    let ranked = retyped.into_iter().chain(corrections(&line)).filter_map(|correction| {
        let errors_left = match toml::from_str::<T>(&format!("{}{correction}{}", &text[..start], &text[end..])) {
            Ok(_) => false,
            Err(error) if (start..=start + correction.len()).contains(&error.span()?.start) => return None,
            Err(_) => true,
        };
        Some((errors_left, correction))
    });
    ranked.min_by_key(|(errors_left, _)| *errors_left).map(|(_, correction)| correction)
}

fn corrections(line: &str) -> Vec<String> {
    let line = line.split(" #").next().unwrap_or(line).trim();
    let Some((key, value)) = line.split_once('=') else {
        let name = line.trim_matches(['[', ']']);
        return if line.starts_with('[') { vec![format!("[[{name}]]"), format!("[{name}]")] } else { Vec::new() };
    };
    let (key, value) = (key.trim(), value.trim());
    // A literal string that holds quotes, such as a list of matchers, is one text.
    let literal = value.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
    if literal.is_some_and(|text| text.contains('"') && !text.contains('\'')) {
        return vec![format!("{key} = [{value}]")];
    }
    let bare = value.trim_matches(['"', '\'', '“', '”']);
    if bare.is_empty() || value == "[" {
        return Vec::new();
    }
    let items: Vec<_> = bare.split(',').map(|item| item.trim_matches([' ', '[', ']', '"', '\''])).collect();
    let hour_and_minute = bare.strip_suffix(":00").filter(|rest| rest.contains(':')).unwrap_or(bare);
    let mut values = vec![bare.to_lowercase(), format!("{bare:?}"), format!("{:?}", bare.to_lowercase())];
    if bare.parse::<u64>().is_ok() {
        values.push(format!("\"{bare}s\""));
    } else if bare.contains(':') {
        values.push(format!("\"{hour_and_minute:0>5}\""));
    }
    values.push(format!("{items:?}"));
    if items.iter().all(|item| item.parse::<i64>().is_ok()) {
        values.push(format!("[{}]", items.join(", ")));
    }
    values.iter().map(|value| format!("{key} = {value}")).collect()
}
