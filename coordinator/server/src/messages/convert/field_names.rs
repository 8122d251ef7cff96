//! Words a refusal for a program, which sends fields and knows no flags.

/// Each flag that a refusal may advise, with the field of the request that it sets.
const FIELDS: [(&str, &str); 9] = [
    ("--actor", "options.actor"),
    ("--exclude", "exclude"),
    ("--force", "force"),
    ("--groups", "groups"),
    ("--keep-going", "unattended_patch.terms.keep_going"),
    ("--nodes", "nodes"),
    ("--reason", "options.reason"),
    ("--to", "to"),
    ("--ttl", "ttl_ms"),
];

/// Replaces each flag that stands alone. A command in backticks keeps its flags.
pub(super) fn with_field_names(message: &str) -> String {
    let parts: Vec<&str> = message.split('`').collect();
    let reworded = parts.iter().enumerate().map(|(place, part)| {
        if place % 2 == 0 {
            let words = part.split(' ').map(|word| field_of(word).map_or(word.to_owned(), |it| format!("`{it}`")));
            return Vec::from_iter(words).join(" ");
        }
        let is_of_command = parts.get(place + 1) == Some(&" of ");
        field_of(part).filter(|_| !is_of_command).unwrap_or(part).to_owned()
    });
    Vec::from_iter(reworded).join("`")
}

fn field_of(flag: &str) -> Option<&'static str> {
    FIELDS.iter().find(|(known, _)| *known == flag).map(|(_, field)| *field)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flag_becomes_a_field_unless_it_belongs_to_a_command() {
        assert_eq!(with_field_names("use a key without `--ttl`"), "use a key without `ttl_ms`");
        assert_eq!(with_field_names("needs a reason; add --reason"), "needs a reason; add `options.reason`");
        for kept in ["run `rollcall node remove a --force` now", "allow it with `--groups` of `rollcall user role`"] {
            assert_eq!(with_field_names(kept), kept);
        }
    }
}
