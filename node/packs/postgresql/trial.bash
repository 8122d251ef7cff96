# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# A primary and two standbys. Nothing promotes a standby, so writes pause while the primary restarts.
case ${ROLLCALL_SUITE:-} in bookworm) major=15 ;; forky) major=18 ;; *) major=17 ;; esac
packages=postgresql-$major
client_packages=postgresql-client-$major
cases='upgrade rollback restart patch drain dead silent'
config_file=/etc/postgresql/$major/main/postgresql.conf
traps=file_broken_by_a_command

# Without wal_keep_size, the checkpoint of one base backup may remove WAL that the other needs.
set_up() {
    on_each "$MEMBERS" sh -ec "cd /etc/postgresql/$major/main
        echo \"listen_addresses = '*'\" >>postgresql.conf
        echo wal_keep_size = 128MB >>postgresql.conf
        echo 'host all,replication all samenet trust' >>pg_hba.conf"
    on m1 systemctl restart postgresql@$major-main
    client query 10.0.0.1 'CREATE TABLE writes (number bigint PRIMARY KEY)'
    on_each "m2 m3" sh -ec "systemctl stop postgresql@$major-main
        sudo -iu postgres sh -ec 'rm -r $major/main; pg_basebackup -h 10.0.0.1 -D $major/main -R -c fast'
        systemctl start postgresql@$major-main"
}

psql_at() { "/usr/lib/postgresql/$major/bin/psql" -U postgres -At -h "$@"; }
query() { psql_at "$1" -c "$2"; }
stay_connected() { sed -u 's/.*/INSERT INTO writes VALUES (&); SELECT &;/' | psql_at "$1" -v ON_ERROR_STOP=1; }
write() { query "$1" "INSERT INTO writes VALUES ($2)"; }
read_all() { query "$1" 'TABLE writes'; }
is_primary() { [ "$(query "$1" 'SELECT pg_is_in_recovery()')" = f ]; }

file_broken_by_a_command() {
    without_restart expect_refusal invalid-config \
        rollcall run --group "$GROUP" --nodes m3 --restart --yes -- sh -c "echo 'no_such_setting = 1' >>$config_file"
    on m3 cp /var/tmp/first-config "$config_file"
}
