//! Matchers in Alertmanager's syntax, such as `job="redis", instance=~"{{node}}:.*"`, with the values that can be inserted.

#[cfg(test)]
mod conformance;

use rollcall_rollout::{Group, Node};
use serde::{Deserialize, Serialize};

use crate::messages::field::FieldError;
use crate::messages::pattern::{self, ValueSet, alternatives};

/// BOUND: the lists of one key. The leader sends a request or makes a silence for each.
const MAX_LISTS: usize = 16;

/// BOUND: the text of one list.
const MAX_LIST_BYTES: usize = 1_024;

/// BOUND: the matchers of one list that have an insertion. The leader compiles each.
const MAX_INSERTING: usize = 4;

/// BOUND: a silence's value after the insertions. A member can have thousands of sets.
const MAX_INSERTED_BYTES: usize = 16 << 10;

/// Stands for each inserted value while a list is checked.
const SAMPLE_VALUE: &str = "a";

/// What a list of matchers is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// `silence_alerts`
    Silence,
    /// The silences of a whole machine, which has no sets.
    MachineSilence,
    /// `hold_on_alerts` and `fail_on_alerts`
    Gate,
}

/// Matchers that an alert must all meet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Matchers(pub(crate) Vec<Template>);

/// One matcher before the insertions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Template {
    name: String,
    is_equal: bool,
    is_regex: bool,
    pieces: Vec<Piece>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Piece {
    Text(String),
    Inserted(Insertion),
}

/// What stands between `{{` and `}}`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Insertion {
    Node,
    Label(String),
    Sets,
}

/// One matcher, as the API has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Matcher {
    pub name: String,
    pub value: String,
    pub is_regex: bool,
    pub is_equal: bool,
}

/// A compiled matcher, which gives Alertmanager's answers.
#[derive(Debug, Clone)]
pub(crate) struct LabelTest {
    pub name: String,
    is_equal: bool,
    values: ValueSet,
}

/// Checks the lists of one key.
///
/// # Errors
/// Quotes the first wrong list, and says what is wrong with it.
pub fn check_lists(key: &str, texts: &[String], purpose: Purpose) -> Result<(), FieldError> {
    if texts.len() > MAX_LISTS {
        return Err(FieldError::new(key, format!("has {} lists of matchers; at most {MAX_LISTS}", texts.len())));
    }
    if let Some(long) = texts.iter().find(|text| text.len() > MAX_LIST_BYTES) {
        return Err(FieldError::new(key, format!("has a list of {} bytes; at most {MAX_LIST_BYTES}", long.len())));
    }
    texts.iter().try_for_each(|text| {
        let checked = Matchers::parse(text).and_then(|matchers| matchers.check(purpose));
        checked
            .map_err(|problem| FieldError::new(key, format!("`{}`: {problem}", rollcall_ident::escape_controls(text))))
    })
}

impl Matchers {
    /// # Errors
    /// Says what is wrong.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let mut rest = match text.strip_prefix('{') {
            Some(inner) => inner.strip_suffix('}').ok_or("the closing `}` is missing")?,
            None => text,
        };
        let mut templates = Vec::new();
        while !rest.trim().is_empty() {
            let (template, after) = Template::parse_first(rest)?;
            templates.push(template);
            rest = match after.trim_start() {
                "" => "",
                after => after.strip_prefix(',').ok_or("a comma is missing between two matchers")?,
            };
        }
        if templates.is_empty() {
            return Err(r#"it has no matcher; alertname=~".+" matches every alert"#.to_owned());
        }
        Ok(Self(templates))
    }

    fn check(&self, purpose: Purpose) -> Result<(), String> {
        if self.0.iter().filter(|template| template.inserts()).count() > MAX_INSERTING {
            return Err(format!("at most {MAX_INSERTING} matchers of a list can insert a value"));
        }
        for template in &self.0 {
            if template.is_regex {
                template.check_pattern(purpose)?;
            }
            if purpose != Purpose::Silence && template.pieces.contains(&Piece::Inserted(Insertion::Sets)) {
                return Err("only a group's silence_alerts can have {{sets}}".to_owned());
            }
        }
        if purpose != Purpose::Gate && !self.0.iter().any(|template| template.is_equal && template.inserts()) {
            return Err(
                "a silence must name the node: use {{node}}, {{label.KEY}} or {{sets}} after = or =~".to_owned()
            );
        }
        let matches_empty =
            |template: &Template| template.is_equal && template.sample().compile().is_ok_and(|test| test.accepts(""));
        if purpose != Purpose::Gate && self.0.iter().all(matches_empty) {
            return Err("Alertmanager refuses a silence whose matchers all match an empty value".to_owned());
        }
        Ok(())
    }

    /// The matchers of the node's silence. `None` if they name its sets, and it has none.
    ///
    /// # Errors
    /// The node lacks a label, or has too many sets.
    pub fn for_node(&self, node: &Node, group: Option<&Group>) -> Result<Option<Vec<Matcher>>, String> {
        let values = |insertion: &Insertion| match insertion {
            Insertion::Sets => {
                group.and_then(|it| it.sets_of(node.id)).map(|it| it.as_slice().to_vec()).unwrap_or_default()
            }
            other => other.value_on(node).into_iter().collect(),
        };
        let mut matchers = Vec::new();
        for template in &self.0 {
            match template.fill(values) {
                Ok(matcher) if matcher.value.len() > MAX_INSERTED_BYTES => return Err("has too many sets".to_owned()),
                Ok(matcher) => matchers.push(matcher),
                Err(Insertion::Label(key)) => return Err(format!("lacks the label {key}")),
                Err(Insertion::Node | Insertion::Sets) => return Ok(None),
            }
        }
        Ok(Some(matchers))
    }
}

impl Template {
    /// Parses the first matcher, and returns the text after it.
    fn parse_first(text: &str) -> Result<(Self, &str), String> {
        let text = text.trim_start();
        let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(text.len());
        let (name, rest) = text.split_at(end);
        if name.is_empty() || name.starts_with(|c: char| c.is_ascii_digit()) {
            return Err(r#"expected a label's name, as in job="redis""#.to_owned());
        }
        let operators = [("=~", true, true), ("!~", false, true), ("!=", false, false), ("=", true, false)];
        let found = operators.iter().find_map(|(sign, is_equal, is_regex)| {
            Some((rest.trim_start().strip_prefix(sign)?.trim_start(), *is_equal, *is_regex))
        });
        let (rest, is_equal, is_regex) = found.ok_or_else(|| {
            format!(r#"expected =, !=, =~ or !~ after {name}; for an alert's name, write alertname="{name}""#)
        })?;
        let (value, rest) = match rest.strip_prefix('"') {
            Some(quoted) => read_quoted(quoted)?,
            None => read_bare(rest)?,
        };
        let mut pieces = split_pieces(&value)?;
        if is_regex {
            pieces = unquote_insertions(pieces);
        }
        Ok((Self { name: name.to_owned(), is_equal, is_regex, pieces }, rest))
    }

    fn check_pattern(&self, purpose: Purpose) -> Result<(), String> {
        for (index, piece) in self.pieces.iter().enumerate() {
            if matches!(piece, Piece::Inserted(_)) {
                pattern::check_insertion_after(&sample_pattern(&self.pieces[..index]))?;
            }
        }
        let sample = sample_pattern(&self.pieces);
        pattern::check(&sample)?;
        if purpose == Purpose::Gate && self.inserts() {
            pattern::check_for_members(&sample)?;
        }
        Ok(())
    }

    fn sample(&self) -> Matcher {
        self.fill(|_| vec![SAMPLE_VALUE.to_owned()]).expect("each insertion has a value")
    }

    pub(crate) fn inserts(&self) -> bool {
        self.pieces.iter().any(|piece| matches!(piece, Piece::Inserted(_)))
    }

    /// Inserts the values. A value is always literal text, and several stand for any of them.
    ///
    /// # Errors
    /// The insertion that has no value.
    pub(crate) fn fill(&self, values: impl Fn(&Insertion) -> Vec<String>) -> Result<Matcher, &Insertion> {
        let (mut plain, mut regex, mut is_regex) = (String::new(), String::new(), self.is_regex);
        for piece in &self.pieces {
            match piece {
                Piece::Text(text) => {
                    plain.push_str(text);
                    regex.push_str(&if self.is_regex { text.clone() } else { pattern::escape(text) });
                }
                Piece::Inserted(insertion) => {
                    let values = values(insertion);
                    plain.push_str(values.first().ok_or(insertion)?);
                    regex.push_str(&alternatives(&values));
                    is_regex |= values.len() > 1;
                }
            }
        }
        Ok(Matcher {
            name: self.name.clone(),
            value: if is_regex { regex } else { plain },
            is_regex,
            is_equal: self.is_equal,
        })
    }

    pub(crate) fn is_equal(&self) -> bool {
        self.is_equal
    }
}

impl Insertion {
    /// An empty value would match every alert without that label, so it counts as missing.
    pub(crate) fn value_on(&self, node: &Node) -> Option<String> {
        match self {
            Self::Node => Some(node.name.to_string()),
            Self::Label(key) => node.labels.get(key).filter(|value| !value.is_empty()).cloned(),
            Self::Sets => None,
        }
    }
}

impl LabelTest {
    /// Whether the label's value meets the matcher. A missing label is empty.
    pub fn accepts(&self, value: &str) -> bool {
        self.values.contains(value) == self.is_equal
    }
}

impl Matcher {
    /// # Errors
    /// The regular expression is wrong or too large.
    pub(crate) fn compile(&self) -> Result<LabelTest, String> {
        let values =
            if self.is_regex { ValueSet::compile(&self.value)? } else { ValueSet::Listed([self.value.clone()].into()) };
        Ok(LabelTest { name: self.name.clone(), is_equal: self.is_equal, values })
    }

    /// The matcher as the value of the query parameter `filter`.
    pub(crate) fn to_filter(&self) -> String {
        let sign = match (self.is_equal, self.is_regex) {
            (true, false) => "=",
            (false, false) => "!=",
            (true, true) => "=~",
            (false, true) => "!~",
        };
        format!("{}{sign}\"{}\"", self.name, self.value.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n"))
    }
}

/// Reads up to the closing quote. As in Alertmanager, a backslash that escapes nothing stands for itself.
fn read_quoted(text: &str) -> Result<(String, &str), String> {
    let (mut value, mut characters) = (String::new(), text.chars());
    loop {
        match characters.next().ok_or("a closing quote is missing")? {
            '"' => return Ok((value, characters.as_str())),
            '\\' => match characters.next().ok_or("a closing quote is missing")? {
                'n' => value.push('\n'),
                escaped @ ('"' | '\\') => value.push(escaped),
                other => value.extend(['\\', other]),
            },
            other => value.push(other),
        }
    }
}

/// Alertmanager would take other quotes as part of the value, and the matcher would match nothing.
fn read_bare(text: &str) -> Result<(String, &str), String> {
    let (value, rest) = text.split_at(text.find(',').unwrap_or(text.len()));
    let value = value.trim();
    let is_doubtful = |c: char| c.is_whitespace() || "\"'`“”„‘’\\=".contains(c);
    if value.is_empty() || value.contains(is_doubtful) || value.matches('{').count() != value.matches('}').count() {
        return Err("put each value in straight double quotes, and a comma between two matchers".to_owned());
    }
    Ok((value.to_owned(), rest))
}

fn split_pieces(mut value: &str) -> Result<Vec<Piece>, String> {
    let mut pieces = Vec::new();
    while let Some((before, rest)) = value.split_once("{{") {
        let (inner, after) = rest.split_once("}}").ok_or("a closing `}}` is missing")?;
        let insertion = match inner.trim() {
            "node" => Insertion::Node,
            "sets" => Insertion::Sets,
            other => match other.strip_prefix("label.").filter(|key| !key.is_empty()) {
                Some(key) => Insertion::Label(key.to_owned()),
                None => return Err("only {{node}}, {{label.KEY}} and {{sets}} can be inserted".to_owned()),
            },
        };
        pieces.extend([Piece::Text(before.to_owned()), Piece::Inserted(insertion)]);
        value = after;
    }
    pieces.push(Piece::Text(value.to_owned()));
    Ok(pieces)
}

/// Interrupts `\Q…\E` for each insertion. Inside it, the escapes of a value would be text, and its `\E` would end the quote.
fn unquote_insertions(pieces: Vec<Piece>) -> Vec<Piece> {
    let mut unquoted = Vec::new();
    for piece in pieces {
        if matches!(piece, Piece::Inserted(_)) && pattern::ends_in_quote(&sample_pattern(&unquoted)) {
            unquoted.extend([Piece::Text(r"\E".to_owned()), piece, Piece::Text(r"\Q".to_owned())]);
        } else {
            unquoted.push(piece);
        }
    }
    unquoted
}

fn sample_pattern(pieces: &[Piece]) -> String {
    let text_of = |piece: &Piece| match piece {
        Piece::Text(text) => text.clone(),
        Piece::Inserted(_) => alternatives(&[SAMPLE_VALUE.to_owned()]),
    };
    pieces.iter().map(text_of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(text: &str, values: &[&str]) -> String {
        let values = |_: &Insertion| values.iter().map(ToString::to_string).collect();
        let templates = Matchers::parse(text).unwrap().0;
        templates.iter().map(|template| template.fill(values).unwrap().to_filter()).collect::<Vec<_>>().join(" ")
    }

    fn problem(text: &str, purpose: Purpose) -> String {
        check_lists("key", &[text.to_owned()], purpose).err().map(|error| error.problem).unwrap_or_default()
    }

    #[test]
    fn every_spelling_of_alertmanager_gives_the_same_matchers() {
        for text in [r#"job="redis",env!~"a|b""#, "{ job = redis , env !~ a|b , }", " job=redis,\r\n env!~\"a|b\"\t"] {
            assert_eq!(filled(text, &[]), r#"job="redis" env!~"a|b""#, "{text}");
        }
        assert_eq!(
            filled(r#"say="a, \"b\"\n", code=~"\d+", none="""#, &[]),
            r#"say="a, \"b\"\n" code=~"\\d+" none="""#
        );
    }

    #[test]
    fn inserted_values_are_literal_text() {
        assert_eq!(filled("node={{node}}", &[r#"a",b=~".*"#]), r#"node="a\",b=~\".*""#);
        assert_eq!(filled(r#"instance=~"{{ label.ip }}:\d+""#, &["1.2|.*"]), r#"instance=~"(?:1\\.2\\|\\.\\*):\\d+""#);
        assert_eq!(filled(r#"shard="a.{{sets}}""#, &["x", "y+"]), r#"shard=~"a\\.(?:x|y\\+)""#);
    }

    #[test]
    fn patterns_have_the_meaning_of_go() {
        for (pattern, matching, other) in [
            (r"[\w-.]+", "db-1.lan", "grün"),
            (r"/api/{id}", "/api/{id}", "/api/1"),
            (r"\Q{{node}}.{{node}}\E:\d", "a.a:1", "axa:1"),
            (r"(?i)ä.", "Ä€", "Ä\n"),
        ] {
            let text = format!(r#"job=~"{pattern}""#);
            assert_eq!(problem(&text, Purpose::Gate), "");
            let test = Matchers::parse(&text).unwrap().0[0].sample().compile().unwrap();
            assert!(test.accepts(matching) && !test.accepts(other), "{pattern}");
        }
    }

    #[test]
    fn wrong_matchers_are_refused_with_their_cause() {
        for (text, cause) in [
            ("", "no matcher"),
            ("{}", "no matcher"),
            ("{job=redis", "closing `}`"),
            ("RedisDown", "alertname=\"RedisDown\""),
            ("job='redis'", "double quotes"),
            ("job=“redis”", "double quotes"),
            ("job==redis", "double quotes"),
            ("job=redis env=prod", "comma"),
            ("job=\"redis\" env=\"prod\"", "comma"),
            ("job=\"redis", "closing quote"),
            ("job=~\"(redis\"", "unclosed group"),
            ("job=~\"*\"", "regular expression"),
            ("job=~\"a{1001}\"", "regular expression"),
            ("job=~\"(?x)a\"", "regular expression"),
            ("job=~\"(?!a)\"", "regular expression"),
            (r#"job=~"\u00e4""#, r"\xe4"),
            (r#"job=~"(a{100}){100}""#, "1,000 times"),
            (r#"job=~"(?<name>a)""#, "(?P<name>"),
            (r#"job=~"\Q{{node}}""#, r"lacks its \E"),
            (r#"job=~"[{{node}}]""#, "in a character class"),
            (r#"job=~"(\{{node}}""#, "after a backslash"),
            (r#"job=~"{{node}}\>""#, r"`\>` is ambiguous"),
            (r#"job=~"(....................){1000}""#, "too large"),
            ("job=\"{{name}}\"", "can be inserted"),
            ("job=\"{{sets}}\"", "silence_alerts"),
        ] {
            assert!(problem(text, Purpose::Gate).contains(cause), "{text}: {}", problem(text, Purpose::Gate));
        }
    }

    #[test]
    fn silence_must_name_the_node() {
        for text in ["job=redis", "node!={{node}}"] {
            assert!(problem(text, Purpose::Silence).contains("must name the node"), "{text}");
        }
        for text in ["node={{node}}", "ip=~\"{{label.ip}}:.*\"", "shard={{sets}}"] {
            assert_eq!(problem(text, Purpose::Silence), "", "{text}");
        }
    }
}
