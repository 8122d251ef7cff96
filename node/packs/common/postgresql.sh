# Shared by the packs `postgresql` and `patroni`.
# shellcheck shell=sh

# postgresql_pin VERSION: each major version is a package of its own.
postgresql_pin() {
    [ -n "$1" ] || return 0
    set -- "$1" "$(major_of "$1")"
    echo "$(package_name "postgresql-$2" "postgresql$2-server")=$1"
}

major_of() {
    echo $(($(series "$1") / 1000))
}

# require_same_major DATA_FOLDER VERSION
require_same_major() {
    [ -n "$2" ] && [ -r "$1/PG_VERSION" ] || return 0
    read -r stored <"$1/PG_VERSION"
    [ "$(major_of "$2")" = "$stored" ] ||
        fail "the data is of PostgreSQL $stored, and the release has $2: another major version needs pg_upgrade"
}
