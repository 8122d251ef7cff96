//! The units and packages of databases and brokers. A test compares those that have a built-in pack with the packs' rules.

const WITH_PACK: [&str; 9] =
    ["etcd", "mariadb", "patroni", "postgresql", "rabbitmq-server", "redis", "redis-server", "valkey", "valkey-server"];

const WITHOUT_PACK: [&str; 13] = [
    "confluent-kafka",
    "confluent-server",
    "elasticsearch",
    "kafka",
    "mongod",
    "mongodb",
    "mongodb-org-server",
    "mysql",
    "mysql-community-server",
    "mysql-server",
    "mysqld",
    "opensearch",
    "vault",
];

/// The name may have an instance, or a number such as `-17`.
fn stem_of(name: &str) -> &str {
    let name = name.split(['@', '.']).next().unwrap_or_default();
    name.trim_end_matches(|character: char| character.is_ascii_digit() || character == '-')
}

/// Whether a built-in pack with `holds_data` is for this unit.
#[must_use]
pub fn has_database_pack(unit: &str) -> bool {
    WITH_PACK.contains(&stem_of(unit))
}

/// Whether this unit or package is that of a known database. Its earlier version may refuse the data of a later one.
#[must_use]
pub fn is_database(name: &str) -> bool {
    has_database_pack(name) || WITHOUT_PACK.contains(&stem_of(name))
}
