//! CSV that is safe to open in a spreadsheet.

use rollcall_ident::escape_controls;

/// One line with its line end. No field can begin a formula, or a further field or line.
#[must_use]
pub fn csv_line<'a>(fields: impl IntoIterator<Item = &'a str>) -> String {
    fields.into_iter().map(field).collect::<Vec<_>>().join(",") + "\r\n"
}

fn field(text: &str) -> String {
    let (mut safe, mut may_begin_cell) = (String::new(), true);
    for character in escape_controls(text).chars() {
        if may_begin_cell && "=+-@＝＋－＠".contains(character) {
            safe.push('\'');
        }
        // A spreadsheet that splits at semicolons ignores the quotes of a later field.
        may_begin_cell = character == ';' || (may_begin_cell && (character.is_whitespace() || character == '"'));
        safe.push(character);
    }
    if safe.contains([',', '"', ';']) { format!("\"{}\"", safe.replace('"', "\"\"")) } else { safe }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_becomes_a_formula_or_a_further_field() {
        for (text, written) in [
            ("1:3.0-1+deb12", "1:3.0-1+deb12"),
            ("=1+1", "'=1+1"),
            ("  @SUM(A1)", "  '@SUM(A1)"),
            ("-2", "'-2"),
            ("a;=B1", "\"a;'=B1\""),
            ("\"+1,2", "\"\"\"'+1,2\""),
        ] {
            assert_eq!(csv_line([text, "x"]), format!("{written},x\r\n"));
        }
        assert!(!csv_line(["\t=1\r\n=2"]).trim_end().contains(['\t', '\r', '\n']));
    }
}
