//! Reads just enough Rust to find the items of a file, the paths that they name and the methods that they call.
//!
//! Comments and strings are left out. Macros are not expanded, but their bodies are read like other code.

/// A word, `::`, or one other character.
#[derive(Clone, Copy)]
pub struct Token<'a> {
    pub text: &'a str,
    pub line: usize,
}

/// An item at the top level of a file.
pub struct Item<'a> {
    pub file: &'a str,
    /// `use`, `fn`, `struct`, `impl`, `mod` and so on. Empty for the call of a macro.
    pub keyword: &'a str,
    /// The name that it defines, or the type that an `impl` is for.
    pub name: &'a str,
    pub tokens: Vec<Token<'a>>,
}

/// A path, from the crate's root.
pub struct CratePath<'a> {
    pub segments: Vec<&'a str>,
    pub line: usize,
}

const ITEM_KEYWORDS: [&str; 10] = ["use", "mod", "fn", "struct", "enum", "trait", "type", "const", "static", "impl"];

/// The items of `file`, whose path is relative to `src`.
pub fn items<'a>(file: &'a str, text: &'a str) -> Vec<Item<'a>> {
    let all = tokens(text);
    let mut items = Vec::new();
    let mut start = 0;
    let mut depth = 0;
    for (index, token) in all.iter().enumerate() {
        match token.text {
            "{" | "(" | "[" => depth += 1,
            "}" | ")" | "]" => depth -= 1,
            _ => {}
        }
        let is_last = token.text == ";" || (token.text == "}" && text_at(&all, index + 1) != ";");
        if depth == 0 && is_last {
            items.push(Item::new(file, all[start..=index].to_vec()));
            start = index + 1;
        }
    }
    assert_eq!(start, all.len(), "{file} ends inside an item");
    items
}

impl<'a> Item<'a> {
    fn new(file: &'a str, tokens: Vec<Token<'a>>) -> Self {
        let header = header_of(&tokens);
        let is_keyword = |at: &usize| ITEM_KEYWORDS.contains(&header[*at]) && header.get(at + 1) != Some(&"fn");
        let Some(at) = (0..header.len()).find(is_keyword) else { return Self { file, keyword: "", name: "", tokens } };
        let name = if header[at] == "impl" { header.last() } else { header.get(at + 1) };
        Self { file, keyword: header[at], name: name.copied().unwrap_or_default(), tokens }
    }

    /// The token at `index`, or nothing outside the item.
    pub fn text(&self, index: usize) -> &'a str {
        text_at(&self.tokens, index)
    }

    pub fn is_test(&self) -> bool {
        (0..7).map(|index| self.text(index)).collect::<String>() == "#[cfg(test)]"
    }

    pub fn is_reexport(&self) -> bool {
        self.keyword == "use" && header_of(&self.tokens).contains(&"pub")
    }

    /// The functions of an `impl` that other modules can call, and whether each takes `self`.
    pub fn visible_functions(&self) -> Vec<(&'a str, bool)> {
        let mut functions = Vec::new();
        let mut is_visible = false;
        for (index, token) in self.tokens.iter().enumerate().filter(|_| self.keyword == "impl") {
            match token.text {
                "pub" => is_visible = true,
                "{" | ";" => is_visible = false,
                "fn" if is_visible => {
                    let parameters =
                        self.tokens[index..].iter().map(|token| token.text).skip_while(|text| *text != "(");
                    let takes_self =
                        parameters.take_while(|text| ![",", ":", ")"].contains(text)).any(|text| text == "self");
                    functions.push((self.text(index + 1), takes_self));
                }
                _ => {}
            }
        }
        functions
    }

    /// The paths that begin with `crate`, `super` or one of `top_modules`. A group in braces gives one for each name.
    pub fn paths(&self, top_modules: &[&str]) -> Vec<CratePath<'a>> {
        let mut module: Vec<&str> =
            self.file.trim_end_matches(".rs").split('/').filter(|name| *name != "mod").collect();
        if self.keyword == "mod" {
            module.push(self.name);
        }
        let mut paths = Vec::new();
        let mut index = 0;
        while index < self.tokens.len() {
            let Token { text, line } = self.tokens[index];
            let is_head = ["crate", "super", "self"].contains(&text) || top_modules.contains(&text);
            // `pub(in path)` imports nothing.
            let is_inside = index > 0 && ["::", "in"].contains(&self.text(index - 1));
            let is_path = self.text(index + 1) == "::" || (self.keyword == "use" && self.text(index + 1) == "as");
            if !is_head || !is_path || is_inside {
                index += 1;
                continue;
            }
            let base = if ["super", "self"].contains(&text) { module.clone() } else { Vec::new() };
            let mut found = Vec::new();
            index = self.read_tree(index, base, &mut found);
            paths.extend(found.into_iter().map(|segments| CratePath { segments, line }));
        }
        paths
    }

    /// Reads `a::b` or `a::{b, c::d}` at `index`, and returns the index after it.
    fn read_tree(&self, mut index: usize, mut segments: Vec<&'a str>, found: &mut Vec<Vec<&'a str>>) -> usize {
        loop {
            match self.text(index) {
                "{" => {
                    while self.text(index) != "}" && self.text(index + 1) != "}" {
                        index = self.read_tree(index + 1, segments.clone(), found);
                    }
                    return index + if self.text(index) == "}" { 1 } else { 2 };
                }
                "crate" | "self" => {}
                "super" => segments.truncate(segments.len().saturating_sub(1)),
                name => segments.push(name),
            }
            if self.text(index + 1) != "::" {
                found.push(segments);
                let is_renamed = self.keyword == "use" && self.text(index + 1) == "as";
                return index + if is_renamed { 3 } else { 1 };
            }
            index += 2;
        }
    }
}

fn text_at<'a>(tokens: &[Token<'a>], index: usize) -> &'a str {
    tokens.get(index).map_or("", |token| token.text)
}

/// The words of an item before its body, without those in any kind of brackets.
fn header_of<'a>(tokens: &[Token<'a>]) -> Vec<&'a str> {
    let mut words = Vec::new();
    let mut depth = 0;
    for token in tokens {
        match token.text {
            "{" | "where" if depth == 0 => break,
            "(" | "[" | "<" => depth += 1,
            ")" | "]" | ">" => depth -= 1,
            word if depth == 0 && word.starts_with(is_in_word) => words.push(word),
            _ => {}
        }
    }
    words
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

fn tokens(text: &str) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    let mut rest = text;
    let mut line = 1;
    while let Some(first) = rest.chars().next() {
        let skipped = comment_or_literal_len(rest);
        let len = skipped.unwrap_or_else(|| match first {
            ':' if rest.starts_with("::") => 2,
            _ if is_in_word(first) => rest.find(|next| !is_in_word(next)).unwrap_or(rest.len()),
            _ => first.len_utf8(),
        });
        let (read, after) = rest.split_at(len);
        if skipped.is_none() && !first.is_whitespace() {
            tokens.push(Token { text: read, line });
        }
        line += read.matches('\n').count();
        rest = after;
    }
    tokens
}

/// The length of the comment, string or character at the start of `text`.
fn comment_or_literal_len(text: &str) -> Option<usize> {
    let through = |start: usize, end: &str| text[start..].find(end).map_or(text.len(), |at| start + at + end.len());
    if text.starts_with("//") {
        return Some(through(2, "\n"));
    }
    if text.starts_with("/*") {
        return Some(through(2, "*/"));
    }
    if text.starts_with("'\\") {
        return Some(through(3, "'"));
    }
    if let Some(raw) = text.strip_prefix('r') {
        let hashes = &raw[..raw.len() - raw.trim_start_matches('#').len()];
        return raw[hashes.len()..].starts_with('"').then(|| through(hashes.len() + 2, &format!("\"{hashes}")));
    }
    let mut characters = text.char_indices();
    match characters.next()? {
        // Without the second quote, it is a lifetime.
        (_, '\'') => characters.nth(1).filter(|(_, third)| *third == '\'').map(|(at, _)| at + 1),
        (_, '"') => loop {
            match characters.next()? {
                (_, '\\') => _ = characters.next(),
                (at, '"') => return Some(at + 1),
                _ => {}
            }
        },
        _ => None,
    }
}
