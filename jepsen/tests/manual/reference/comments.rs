//! Reads doc comments from the source as text, so that the reference needs no further build.
//!
//! It relies on rustfmt's layout. Only a comment's first paragraph is for users.

use crate::tree;

/// A name that users see, with its meaning.
pub struct Entry {
    pub name: String,
    pub text: String,
}

/// A declaration in the source, such as an enum or a function.
pub struct Item {
    path: String,
    lines: Vec<String>,
    /// The index of the declaration's line.
    start: usize,
}

impl Item {
    /// Finds the first line with `declaration` in a file, or in the one file below a folder that has it.
    pub fn find(place: &str, declaration: &str) -> Self {
        let paths = if tree::root().join(place).is_dir() { tree::files(place) } else { vec![place.to_owned()] };
        let mut found = paths.into_iter().filter_map(|path| {
            let lines: Vec<String> = tree::read(&path).lines().map(str::to_owned).collect();
            let start = lines.iter().position(|line| line.contains(declaration) && comment_of(line).is_none())?;
            Some(Self { path, lines, start })
        });
        let item = found.next().unwrap_or_else(|| panic!("{place} has no `{declaration}`"));
        assert!(found.next().is_none(), "several files in {place} have `{declaration}`");
        item
    }

    /// The first paragraph of its comment.
    pub fn summary(&self) -> String {
        self.summary_at(self.start)
    }

    /// The names that its comment defines, in paragraphs or list items of the form `` `name`: text ``.
    pub fn definitions(&self) -> Vec<Entry> {
        self.paragraphs_at(self.start).iter().flat_map(|paragraph| definitions_in(paragraph)).collect()
    }

    /// The names of its variants or fields, in snake_case.
    pub fn member_names(&self) -> Vec<String> {
        self.member_lines().map(|index| self.name_at(index)).collect()
    }

    /// Its variants or fields. A comment of the form `` `name`: text `` replaces the member's name.
    pub fn members(&self) -> Vec<Entry> {
        let entry = |index| {
            let text = self.summary_at(index);
            definitions_in(&text).pop().unwrap_or(Entry { name: self.name_at(index), text })
        };
        self.member_lines().map(entry).collect()
    }

    /// The lines between the declaration and its closing bracket.
    pub fn body(&self) -> impl Iterator<Item = (usize, &str)> {
        let depth = indent_of(&self.lines[self.start]);
        let lines = self.lines.iter().map(String::as_str).enumerate().skip(self.start + 1);
        lines.take_while(move |(_, line)| line.is_empty() || indent_of(line) > depth)
    }

    fn member_lines(&self) -> impl Iterator<Item = usize> {
        let depth = indent_of(&self.lines[self.start]) + 4;
        let members = self.body().filter(move |(index, line)| {
            let is_member =
                indent_of(line) == depth && line[depth..].starts_with(|c: char| c.is_alphanumeric() || c == '_');
            is_member && !self.lines_above(*index).any(|line| line == "#[serde(skip)]")
        });
        members.map(|(index, _)| index)
    }

    fn name_at(&self, index: usize) -> String {
        let renamed = self.lines_above(index).filter(|line| line.starts_with("#[")).find_map(|attribute| {
            let (_, rest) = attribute.split_once("rename = \"").or_else(|| attribute.split_once("(serialize = \""))?;
            rest.split('"').next()
        });
        let line = self.lines[index].replace("pub(super)", "").replace("pub(crate)", "");
        let declared = line.split([':', '{', '(', ',']).next().and_then(|head| head.split_whitespace().next_back());
        snake_case(renamed.or(declared).unwrap())
    }

    fn summary_at(&self, index: usize) -> String {
        let paragraph = self.paragraphs_at(index).into_iter().next().filter(|text| !text.is_empty());
        let text = paragraph.unwrap_or_else(|| panic!("{}:{}: the reference needs a comment", self.path, index + 1));
        text.split(" Since feature level").next().unwrap().to_owned()
    }

    fn paragraphs_at(&self, index: usize) -> Vec<String> {
        let mut lines: Vec<&str> = self.lines_above(index).filter_map(comment_of).collect();
        lines.reverse();
        let text = lines.join("\n").replace("\n- ", "\n\n");
        text.split("\n\n").map(|paragraph| paragraph.trim().replace('\n', " ")).collect()
    }

    /// The comments and attributes of a line, nearest first.
    fn lines_above(&self, index: usize) -> impl Iterator<Item = &str> {
        let mut is_in_attribute = false;
        self.lines[..index].iter().rev().map(|line| line.trim()).take_while(move |line| {
            is_in_attribute = *line == ")]" || (is_in_attribute && !line.starts_with("#["));
            is_in_attribute || line.starts_with("#[") || comment_of(line).is_some()
        })
    }
}

fn definitions_in(paragraph: &str) -> Vec<Entry> {
    let Some((names, text)) = paragraph.strip_prefix('`').and_then(|rest| rest.split_once("`: ")) else {
        return Vec::new();
    };
    names.split("`, `").map(|name| Entry { name: name.to_owned(), text: text.to_owned() }).collect()
}

fn comment_of(line: &str) -> Option<&str> {
    Some(line.trim().strip_prefix("//")?.trim_start_matches('/').trim())
}

fn indent_of(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
    }
    snake
}
