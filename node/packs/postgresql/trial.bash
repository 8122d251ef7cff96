# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# A primary and two standbys. Nothing promotes a standby, so writes pause while the primary restarts.
packages=postgresql-17
client_packages=postgresql-client-17
cases='upgrade rollback restart patch drain dead silent'

set_up() {
    on_each "$MEMBERS" sh -ec "cd /etc/postgresql/17/main
        echo \"listen_addresses = '*'\" >>postgresql.conf
        echo 'host all,replication all samenet trust' >>pg_hba.conf"
    on m1 systemctl restart postgresql@17-main
    client query 10.0.0.1 'CREATE TABLE writes (number int PRIMARY KEY)'
    on_each "m2 m3" sh -ec "systemctl stop postgresql@17-main
        sudo -iu postgres sh -ec 'rm -r 17/main; pg_basebackup -h 10.0.0.1 -D 17/main -R -c fast'
        systemctl start postgresql@17-main"
}

query() { /usr/lib/postgresql/17/bin/psql -h "$1" -U postgres -Atc "$2"; }
write() { query "$1" "INSERT INTO writes VALUES ($2)"; }
read_all() { query "$1" 'TABLE writes'; }
is_primary() { [ "$(query "$1" 'SELECT pg_is_in_recovery()')" = f ]; }
