//! Rewrites the ordinary ways to give a shell variable a constant default into the one form that `--set` can change.

use rollcall_toml::variable_for;

use super::setting::shell_quoted;

/// The script with each such assignment rewritten. All lines keep their numbers.
pub fn with_quoted_defaults(script: &str) -> String {
    let rewrite = |line: &str| {
        let text = line.trim_end_matches('\n');
        with_quoted_default(text).map_or_else(|| line.to_owned(), |quoted| quoted + &line[text.len()..])
    };
    script.split_inclusive('\n').map(rewrite).collect()
}

/// `None` unless the line assigns a constant, or its own variable of the service configuration with a constant default.
pub fn with_quoted_default(line: &str) -> Option<String> {
    let (name, value) = line.trim_start().split_once('=')?;
    let is_name_character = |character: char| matches!(character, 'a'..='z' | '0'..='9' | '_');
    if !name.starts_with(|first: char| first.is_ascii_lowercase()) || !name.chars().all(is_name_character) {
        return None;
    }
    let (value, rest) =
        split_constant(value).filter(|(_, rest)| !rest.starts_with('$')).or_else(|| split_expansion(name, value))?;
    let is_comment = rest.starts_with([' ', '\t']) && rest.trim_start().starts_with('#');
    (rest.trim().is_empty() || is_comment).then(|| format!("{name}={value}"))
}

/// The constant at the start of `text` in single quotes, and what follows it.
fn split_constant(text: &str) -> Option<(String, &str)> {
    if let Some(quoted) = text.strip_prefix('\'') {
        let (constant, rest) = quoted.split_once('\'').filter(|(constant, _)| !constant.contains('"'))?;
        return Some((shell_quoted(constant), rest));
    }
    if let Some(quoted) = text.strip_prefix('"') {
        return split_literal(quoted, '"');
    }
    let is_plain = |character: char| character.is_alphanumeric() || "_-./:,+@%=".contains(character);
    let (constant, rest) = text.split_at(text.find(|character| !is_plain(character)).unwrap_or(text.len()));
    Some((shell_quoted(constant), rest))
}

/// The same for the text before `end`, if the shell expands nothing in it.
fn split_literal(text: &str, end: char) -> Option<(String, &str)> {
    let (constant, rest) = text.split_once(end)?;
    (!constant.contains(['$', '`', '\\', '\'', '"'])).then(|| (shell_quoted(constant), rest))
}

/// The same for `${VARIABLE-default}` or `${VARIABLE:-default}`, which may stand in double quotes.
fn split_expansion<'a>(name: &str, text: &'a str) -> Option<(String, &'a str)> {
    let quote = if text.starts_with('"') { "\"" } else { "" };
    let variable = variable_for(name);
    let after_variable = text.strip_prefix(&format!("{quote}${{{variable}"))?;
    let operator = ["-", ":-"].into_iter().find(|operator| after_variable.starts_with(operator))?;
    let default = &after_variable[operator.len()..];
    let (constant, rest) = match default.chars().next()? {
        // Within double quotes, single quotes would be part of the value.
        '\'' if !quote.is_empty() => return None,
        '\'' | '"' => split_constant(default).and_then(|(constant, rest)| Some((constant, rest.strip_prefix('}')?)))?,
        _ => split_literal(default, '}').filter(|(constant, _)| !constant.contains('~'))?,
    };
    Some((format!("${{{variable}{operator}{constant}}}"), rest.strip_prefix(quote)?))
}
