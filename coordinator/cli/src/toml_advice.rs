//! Tells the author of a TOML file what to write instead of a wrong line.
//!
//! Corrections are found by trial: a likely one replaces the line, and the file is parsed again. This works for every
//! key without a second description of the file's format.

use serde::de::DeserializeOwned;

/// BOUND: the printed width of a line.
const MAX_WIDTH: usize = 160;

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
        "u32" => "a whole number from 0",
        "a nonzero u32" => "a whole number from 1",
        "f64" => "a number",
        name if name == "a map" || name.starts_with("struct ") => "a table",
        other => other,
    };
    format!("expected {expected}")
}

/// Quotes the line at `offset`, followed by its correction if there is one.
pub fn line_and_correction<T: DeserializeOwned>(text: &str, offset: usize) -> String {
    let offset = text.floor_char_boundary(offset);
    let start = text[..offset].rfind('\n').map_or(0, |at| at + 1);
    let end = text[offset..].find('\n').map_or(text.len(), |at| offset + at);
    let line = text[start..end].trim();
    if line.is_empty() {
        return String::new();
    }
    // Prefer a correction that makes the file valid to one that leaves an error on another line.
    let ranked = corrections(line).into_iter().filter_map(|correction| {
        let errors_left = match toml::from_str::<T>(&format!("{}{correction}{}", &text[..start], &text[end..])) {
            Ok(_) => false,
            Err(error) if (start..=start + correction.len()).contains(&error.span()?.start) => return None,
            Err(_) => true,
        };
        Some((errors_left, correction))
    });
    let best = ranked.min_by_key(|(errors_left, _)| *errors_left);
    let quote = |label: &str, line: &str| format!("\n  {label}: {}", console::truncate_str(line, MAX_WIDTH, "…"));
    quote("found", line) + &best.map(|(_, correction)| quote("write", &correction)).unwrap_or_default()
}

fn corrections(line: &str) -> Vec<String> {
    let line = line.split(" #").next().unwrap_or(line).trim();
    let Some((key, value)) = line.split_once('=') else {
        let name = line.trim_matches(['[', ']']);
        return if line.starts_with('[') { vec![format!("[[{name}]]"), format!("[{name}]")] } else { Vec::new() };
    };
    let (key, value) = (key.trim(), value.trim());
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
    values.iter().map(|value| format!("{key} = {value}")).collect()
}
