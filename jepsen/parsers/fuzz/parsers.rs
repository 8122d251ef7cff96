//! Fuzzes the parser that `FUZZ_PARSER` names, after writing its seeds into the folder `FUZZ_CORPUS`.

#![no_main]

use std::env;
use std::sync::LazyLock;

use rollcall_parsers::Parser;

static PARSER: LazyLock<Parser> =
    LazyLock::new(|| env::var("FUZZ_PARSER").unwrap_or_default().parse().expect("FUZZ_PARSER names a parser"));

fn write_seeds() {
    let Ok(corpus) = env::var("FUZZ_CORPUS") else { return };
    for (number, seed) in PARSER.seeds().iter().enumerate() {
        std::fs::write(format!("{corpus}/seed-{number}"), seed).expect("the corpus is writable");
    }
}

libfuzzer_sys::fuzz_target!(init: write_seeds(), |input: &[u8]| {
    PARSER.accepts(input);
});
