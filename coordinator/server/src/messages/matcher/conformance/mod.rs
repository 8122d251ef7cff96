//! Compares the matchers with a real Alertmanager: which ones it takes, and which values they select.

mod generator;
mod server;

use std::collections::BTreeSet;

use self::generator::{Generator, quote};
use self::server::Server;
use super::{Matcher, Matchers, Purpose, Template};
use crate::messages::pattern::{self, MAX_GROUP_BYTES, Pattern};

const SEED: u64 = 1;
const GENERATED_COUNT: usize = 1_000;

/// The causes for which a matcher may be refused though Alertmanager takes it.
const DELIBERATE_REFUSALS: [&str; 6] =
    ["Unicode classes", "surrogate", "unopened group", "straight double quotes", "a closing `}}`", "can be inserted"];

fn accept(text: &str, purpose: Purpose) -> Result<Template, String> {
    let mut matchers = Matchers::parse(text)?;
    matchers.check(purpose)?;
    Ok(matchers.0.remove(0))
}

/// Tries the matcher in each way in which the leader evaluates one.
fn assert_selects(matcher: &Matcher, values: &[String], expected: &BTreeSet<String>) {
    let test = matcher.compile().unwrap();
    let suits_members = matcher.is_regex && pattern::check_for_members(&matcher.value).is_ok();
    let pattern = suits_members.then(|| Pattern::compile(&matcher.value, MAX_GROUP_BYTES).unwrap());
    for value in values {
        assert_eq!(test.accepts(value), expected.contains(value), "{matcher:?} on {value:?}");
        if let Some(pattern) = &pattern {
            assert_eq!(
                pattern.matches(value) == matcher.is_equal,
                expected.contains(value),
                "the DFA of {matcher:?} on {value:?}"
            );
        }
    }
}

#[test]
#[ignore = "needs Alertmanager"]
fn generated_matchers_mean_the_same_as_in_alertmanager() {
    let values = generator::values();
    let server = Server::start(&values);
    let mut generator = Generator::new(SEED);
    let generated = (0..GENERATED_COUNT).map(|_| generator.matcher());
    let mut selecting_count = 0;
    for text in generator::fixed_matchers().into_iter().chain(generated) {
        match (accept(&text, Purpose::Gate), server.select(&text)) {
            (Ok(template), Ok(expected)) => {
                let matcher = template.sample();
                assert_selects(&matcher, &values, &expected);
                selecting_count += usize::from(!expected.is_empty());
                if matcher.to_filter() != text {
                    assert_eq!(server.select(&matcher.to_filter()), Ok(expected), "the filter for {text}");
                }
            }
            (Ok(_), Err(refusal)) => panic!("only Alertmanager refuses {text}: {refusal}"),
            (Err(cause), Ok(_)) => {
                let is_deliberate = DELIBERATE_REFUSALS.iter().any(|known| cause.contains(known));
                assert!(is_deliberate, "only Alertmanager takes {text}: {cause}");
            }
            (Err(_), Err(_)) => {}
        }
    }
    assert!(selecting_count > GENERATED_COUNT / 2, "only {selecting_count} matchers select a value");
}

#[test]
#[ignore = "needs Alertmanager"]
fn inserted_values_are_literal_text_in_alertmanager() {
    let inserted =
        ["a", "E", "2", ".*", "a|E", r"\E.*\Q", r"a\", "[a-z]", ":]", "(?i)e", ")", "^a$", "a{1}", "\"\n", "ä &"];
    // A pattern, and the text that it matches before and after the value.
    let places = [
        ("{{node}}", "", ""),
        (r"\Q{{node}}\E", "", ""),
        (r"\Q[{{node}}]\E", "[", "]"),
        (r"\[{{node}}\]", "[", "]"),
        (r"\Q\{{node}}E\E", r"\", "E"),
        (r"\\{{node}}", r"\", ""),
        (r"\\Q{{node}}", r"\Q", ""),
        ("[]]{{node}}", "]", ""),
        ("a{1,{{node}}}", "a{1,", "}"),
    ];
    let values: Vec<String> =
        places.iter().flat_map(|(_, before, after)| inserted.map(|value| format!("{before}{value}{after}"))).collect();
    let server = Server::start(&values);
    for (pattern, before, after) in places {
        let template = accept(&format!("v=~{}", quote(pattern)), Purpose::Gate).unwrap();
        for names in inserted.chunks(1).chain(inserted.chunks(5)) {
            let matcher = template.fill(|_| names.iter().map(ToString::to_string).collect()).unwrap();
            let expected = names.iter().map(|name| format!("{before}{name}{after}")).collect();
            assert_selects(&matcher, &values, &expected);
            assert_eq!(server.select(&matcher.to_filter()), Ok(expected), "{matcher:?}");
        }
    }
}

#[test]
#[ignore = "needs Alertmanager"]
fn silences_are_refused_as_in_alertmanager() {
    let server = Server::start(&[String::new()]);
    for text in [
        r#"v=~"{{node}}[\w-.]+/{id}""#,
        r#"v=~"\Q{{node}}.lan\E""#,
        r#"v=~"{{node}}\u00e4""#,
        r#"v=~"{{node}})|(b""#,
        r#"v=~"{{node}}|""#,
        r#"v=~"{{node}}?", job="""#,
        r#"v=~"{{node}}?", job="redis""#,
        r#"v=~"{{node}}?", job!="redis""#,
    ] {
        let matchers: Vec<Matcher> = Matchers::parse(text).unwrap().0.iter().map(Template::sample).collect();
        assert_eq!(accept(text, Purpose::Silence).is_ok(), server.takes_silence(&matchers), "{text}");
    }
}
