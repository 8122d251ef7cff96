//! Makes matchers, both right and wrong, and the values on which they are tried. Spaces separate the words of each table.

use rand::rngs::StdRng;
use rand::seq::IteratorRandom as _;
use rand::{RngExt as _, SeedableRng as _};

const CHARACTERS: &str =
    r#"a a a b b A k S ä Ä ß σ € 😀 1 - _ , " \. \- \_ \\ \n \t \v \f \r \a \x61 \xe4 \x{20ac} \141 \0 \12"#;
const ATOMS: &str = r". . .* .+ \d \D \s \S \w \W ^ $ \A \z \b \B \Qa.\E \Q\E \Q\\E (?i) (?-i) (?s) (?m) (?U) (?)";
const CLASS_ITEMS: &str = r"a-z A-Z 0-9 à-ü \x00-\x7f \d \D \s \S \w \W - - ^ [ ] . && -- ~~ [:upper:] [:^lower:]";
const GROUP_STARTS: &str = "( ( (?: (?i: (?-i: (?s: (?m: (?ms-i: (?P<n> (?P<1_>";
const REPETITIONS: &str = "* * + ? ? *? +? ?? {0} {1} {2} {0,2} {1,} {0,} {1,2}?";
const POSIX_CLASSES: &str = "alnum alpha ascii blank cntrl digit graph lower print punct space upper word xdigit";

/// Parts that are wrong in most places, or that other dialects read differently.
const ODDITIES: &str = r"( ) [ ] { } * + ? | \ \Q \E \1 \8 \18 \777 \x \x6 \x+1 \x{} \x{110000} \x{d800} \u00e4 \U000000e4 \e \Z \C
    \ä \< \> \b{start} \pL {,2} {01} {2,1} {+1} {id} {1001} {99999999999} (?x) (?u) (?-) (?i-) (?--i) (?ii) (?=a) (?<!a) (?P<>a)
    (?P<a.b>a) (?P=n) (?#a) [: :] [[:foo:]] [z-a] [a-\d] [\b] [] [^] []a] [^]a] [a-] [^\s\S]";

const EXAMPLES: &str = r"[\w-.]+ /api/{id} \Qa.b\E \Qab\E+ (a{100}){100} (a{100}){10} (a{100}){11} (a{100,}){11} ((a{100})*){11}
    ((a{100}){0}){11} (a{0}){1001} (b|a{501}){2} a{1000} a** a*+ a*?? a*(?i)* a(?i)b|k ((?i)a)b a)|(b (?m)a$\n^b a$\n (?m)a$ .\B. .. .{3}";

const VALUES: &str = "ä Ä ß ẞ ſ \u{212a} σ ς Σ ı İ ٣ € 😀 \u{80} \u{a0} \u{1ff} aa ab aB Ab AB ba bb a1 aä äa ää a. a- a] a< a\\ a\n \na a\nb \
    aaa abb a.b a-b a{ a{01} a{,2} a{id} /api/{id}";

/// The empty value stands for a missing label.
pub fn values() -> Vec<String> {
    let ascii = ('\0'..='\x7f').map(String::from);
    ascii.chain(VALUES.split(' ').map(str::to_owned)).chain([String::new()]).collect()
}

/// The examples, and each word of the tables in a short pattern.
pub fn fixed_matchers() -> Vec<String> {
    let words = [EXAMPLES, CHARACTERS, ATOMS, ODDITIES].into_iter().flat_map(str::split_whitespace).map(str::to_owned);
    let classes = POSIX_CLASSES.split(' ').map(|name| format!("[[:{name}:]]"));
    let patterns = words.chain(classes).flat_map(|word| ["", "a", "(?is)"].map(|start| format!("{start}{word}")));
    patterns.map(|pattern| format!("v=~{}", quote(&pattern))).collect()
}

pub fn quote(value: &str) -> String {
    format!("\"{}\"", value.replace('\\', r"\\").replace('"', "\\\""))
}

pub struct Generator(StdRng);

impl Generator {
    pub fn new(seed: u64) -> Self {
        Self(StdRng::seed_from_u64(seed))
    }

    pub fn matcher(&mut self) -> String {
        let (operator, value) = match self.0.random_range(0..40) {
            0 => ("!=", self.pick(CHARACTERS)),
            1 => ("!~", self.pattern(2)),
            2..5 => ("=", self.pick(CHARACTERS)),
            5..12 => ("=~", format!("(?i){}", self.pattern(2))),
            _ => ("=~", self.pattern(2)),
        };
        match self.0.random_range(0..10) {
            0 if !value.contains([',', '"']) => format!("v{operator}{value}"),
            1 | 2 if !value.contains('"') => format!(" v {operator} \"{value}\" "),
            _ => format!("v{operator}{}", quote(&value)),
        }
    }

    fn pattern(&mut self, depth_left: u32) -> String {
        (0..self.0.random_range(1..=3)).map(|_| self.part(depth_left)).collect()
    }

    fn part(&mut self, depth_left: u32) -> String {
        let atom = match self.0.random_range(0..14) {
            0 => self.pick(ODDITIES),
            1 => return "|".to_owned(),
            2..4 if depth_left > 0 => format!("{}{})", self.pick(GROUP_STARTS), self.pattern(depth_left - 1)),
            4..7 => self.class(),
            7..10 => self.pick(ATOMS),
            _ => self.pick(CHARACTERS),
        };
        if self.0.random_bool(0.4) { atom + &self.pick(REPETITIONS) } else { atom }
    }

    fn class(&mut self) -> String {
        let mut class = self.pick("[ [ [ [^");
        for _ in 0..self.0.random_range(1..=3) {
            let table = if self.0.random() { CLASS_ITEMS } else { CHARACTERS };
            class += &self.pick(table);
        }
        class + "]"
    }

    fn pick(&mut self, table: &str) -> String {
        table.split_whitespace().choose(&mut self.0).unwrap().to_owned()
    }
}
