//! The units of the databases and brokers that have a built-in pack. A test compares them with the packs' rules.

const NAMES: [&str; 9] =
    ["etcd", "mariadb", "patroni", "postgresql", "rabbitmq-server", "redis", "redis-server", "valkey", "valkey-server"];

/// Whether a built-in pack with `holds_data` is for this unit. Its name may have an instance, or a number such as `-17`.
#[must_use]
pub fn is_database(unit: &str) -> bool {
    let name = unit.split(['@', '.']).next().unwrap_or_default();
    NAMES.contains(&name.trim_end_matches(|character: char| character.is_ascii_digit() || character == '-'))
}
