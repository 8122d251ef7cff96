//! Parses a Markdown page into the parts that the tests check.

use pulldown_cmark::{CodeBlockKind, Event, HeadingLevel, Options, Parser, Tag, TagEnd};

use crate::tree;

/// A page that `reference` generates begins with this.
pub const GENERATED_MARK: &str = "<!-- Generated.";

#[derive(Default)]
pub struct Page {
    pub path: String,
    /// What a reader of the page does, in order, each with its line number.
    pub actions: Vec<(usize, Action)>,
    /// The same for the parts that need machines with the packages. `actions` leaves them out.
    pub packaged_actions: Vec<(usize, Action)>,
    /// Where in `actions` the part that needs such machines began, while it is being parsed.
    packaged_from: Option<usize>,
    /// `<!-- test ignores: START, … -->`: the beginnings of the next block's lines that differ from run to run.
    ignored_lines: Vec<String>,
    pub inline_code: Vec<String>,
    pub links: Vec<String>,
    pub headings: Vec<String>,
    /// The line number and the level of each heading.
    heading_lines: Vec<(usize, HeadingLevel)>,
    /// The body rows of all tables, each with the heading above it.
    rows: Vec<(String, Vec<String>)>,
}

pub enum Action {
    /// A `$` line of a `console` block, with the output shown below it.
    Command { text: String, output: String },
    /// A code block after a paragraph that ends with the file's name and a colon.
    File { path: String, text: String },
    /// `<!-- test: SCRIPT -->`: creates the situation that the text describes, or checks its result.
    Hidden(String),
    /// `<!-- test continues PAGE -->`: runs that page of the folder `clusters`, up to its clean-up.
    Continue(String),
    /// `<!-- test clean-up -->`
    CleanUp,
    /// A block that is neither commands, nor a named file, nor `text`.
    Untested,
}

impl Page {
    /// Loads a file. With a path such as `page.md#anchor`, it keeps only the actions of that section.
    pub fn load(path: &str) -> Self {
        Self::parse(path, &tree::read(file_of(path)))
    }

    /// The written pages for users: the README and `docs`, without the internals and the generated pages.
    pub fn manual() -> Vec<Self> {
        let pages = tree::files("docs").into_iter().filter(|path| path.ends_with(".md"));
        let pages = pages.filter(|path| !path.starts_with("docs/internals/") && !path.starts_with("docs/adr/"));
        let pages = pages.filter(|path| !tree::read(path).starts_with(GENERATED_MARK));
        pages.chain(["README.md".to_owned()]).map(|path| Self::load(&path)).collect()
    }

    pub fn parse(path: &str, source: &str) -> Self {
        let mut page = Self { path: file_of(path).to_owned(), ..Self::default() };
        let (mut text, mut language, mut cells) = (String::new(), String::new(), Vec::new());
        for (event, range) in Parser::new_ext(source, Options::ENABLE_TABLES).into_offset_iter() {
            let before = &source[..range.start];
            match event {
                Event::Start(Tag::Heading { .. } | Tag::TableCell | Tag::HtmlBlock) => text.clear(),
                Event::Start(Tag::CodeBlock(kind)) => {
                    text.clear();
                    language = if let CodeBlockKind::Fenced(name) = kind { name.to_string() } else { String::new() };
                }
                Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                    page.links.push(dest_url.to_string());
                }
                Event::Start(Tag::TableRow) => cells.clear(),
                Event::Text(part) | Event::Html(part) => text.push_str(&part),
                Event::Code(code) => {
                    text.push_str(&code);
                    page.inline_code.push(code.to_string());
                }
                Event::End(TagEnd::Heading(level)) => {
                    page.end_packaged_part();
                    page.headings.push(text.clone());
                    page.heading_lines.push((line_after(before), level));
                }
                Event::End(TagEnd::TableCell) => cells.push(text.clone()),
                Event::End(TagEnd::TableRow) => {
                    page.rows.push((page.headings.last().cloned().unwrap_or_default(), cells.clone()));
                }
                Event::End(TagEnd::CodeBlock) => page.add_block(before, &language, &text),
                Event::End(TagEnd::HtmlBlock) => page.add_comment(before, &text),
                _ => {}
            }
        }
        page.end_packaged_part();
        if let Some((_, section)) = path.split_once('#') {
            page.keep_section(section);
        }
        page
    }

    fn keep_section(&mut self, section: &str) {
        let index = self.headings.iter().position(|heading| anchor(heading) == section);
        let index = index.unwrap_or_else(|| panic!("{} has no section {section}", self.path));
        let (start, level) = self.heading_lines[index];
        let next = self.heading_lines[index + 1..].iter().find(|(_, other)| *other <= level);
        let lines = start..next.map_or(usize::MAX, |(line, _)| *line);
        self.actions.retain(|(line, _)| lines.contains(line));
        self.packaged_actions.retain(|(line, _)| lines.contains(line));
    }

    fn end_packaged_part(&mut self) {
        if let Some(start) = self.packaged_from.take() {
            self.packaged_actions.extend(self.actions.drain(start..));
        }
    }

    #[allow(dead_code, reason = "the suite `machines` uses it")]
    pub fn heading_above(&self, line: usize) -> &str {
        let count = self.heading_lines.partition_point(|(heading, _)| *heading < line);
        self.headings[..count].last().map_or("", String::as_str)
    }

    /// The table rows below `heading`.
    pub fn rows(&self, heading: &str) -> Vec<&[String]> {
        let rows: Vec<_> = self.rows.iter().filter(|(above, _)| above == heading).map(|(_, row)| &row[..]).collect();
        assert!(!rows.is_empty(), "{} has no table below the heading {heading:?}", self.path);
        rows
    }

    pub fn commands(&self) -> impl Iterator<Item = &str> {
        self.actions.iter().chain(&self.packaged_actions).filter_map(|(_, action)| match action {
            Action::Command { text, .. } => Some(text.as_str()),
            _ => None,
        })
    }

    fn add_block(&mut self, before: &str, language: &str, text: &str) {
        let name = before.trim_end().strip_suffix("`:").and_then(|start| start.rsplit('`').next());
        let action = match (language, name) {
            ("console", _) if text.starts_with("$ ") => return self.add_commands(line_after(before) + 1, text),
            ("text", _) if !text.contains("$ ") => return,
            ("toml" | "sh" | "ini" | "json" | "yaml", Some(path)) => {
                Action::File { path: path.to_owned(), text: text.to_owned() }
            }
            _ => Action::Untested,
        };
        self.actions.push((line_after(before), action));
    }

    fn add_commands(&mut self, first_line: usize, block: &str) {
        let ignored = std::mem::take(&mut self.ignored_lines);
        let is_ignored = |line: &str| ignored.iter().any(|start| line.trim_start().starts_with(start));
        for (number, line) in (first_line..).zip(block.lines()).filter(|(_, line)| !is_ignored(line)) {
            if let Some(text) = line.strip_prefix("$ ") {
                self.actions.push((number, Action::Command { text: text.to_owned(), output: String::new() }));
            } else if let Some((_, Action::Command { text, output })) = self.actions.last_mut() {
                let part = if text.ends_with('\\') { text } else { output };
                part.push('\n');
                part.push_str(line);
            }
        }
    }

    fn add_comment(&mut self, before: &str, html: &str) {
        let Some(comment) = html.trim().strip_prefix("<!-- test") else { return };
        let comment = comment.trim_end_matches("-->").trim();
        if comment == "with the packages" {
            self.packaged_from = Some(self.actions.len());
            return;
        }
        if let Some(starts) = comment.strip_prefix("ignores: ") {
            self.ignored_lines = starts.split(", ").map(str::to_owned).collect();
            return;
        }
        let action = if let Some(script) = comment.strip_prefix(':') {
            Action::Hidden(script.trim().to_owned())
        } else if let Some(page) = comment.strip_prefix("continues ") {
            Action::Continue(format!("jepsen/tests/manual/clusters/{page}"))
        } else if comment == "clean-up" {
            Action::CleanUp
        } else {
            Action::Untested
        };
        self.actions.push((line_after(before), action));
    }
}

/// The file of a path such as `page.md#anchor`.
pub fn file_of(path: &str) -> &str {
    path.split_once('#').map_or(path, |(file, _)| file)
}

/// The anchor that GitHub gives a heading.
pub fn anchor(heading: &str) -> String {
    heading.to_lowercase().replace(' ', "-").chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
}

fn line_after(text: &str) -> usize {
    text.matches('\n').count() + 1
}

/// A command without its trailing comment.
pub fn without_comment(command: &str) -> &str {
    command.split_once("  # ").map_or(command, |(command, _)| command).trim()
}
