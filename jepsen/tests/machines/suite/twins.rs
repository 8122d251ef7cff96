//! A patch beside plain apt, on twins with Debian's servers. `twins.sh` compares them.

use super::tasks::machines_offering;

const SERVERS: &str = "nginx redis-server openssh-server exim4-daemon-light vsftpd dovecot-imapd squid lighttpd prometheus-node-exporter memcached beanstalkd \
    cron at rsyslog postgresql haproxy mosquitto unbound php-fpm supervisor snmpd monit";
const TOOLS: &str = "needrestart iproute2";

/// These get an update, as the servers do.
const SYSTEM: &str = "libssl3t64 libc6 libc-bin systemd libsystemd0 libsystemd-shared dbus";
const PARTS_OF_SERVERS: &str = "nginx-common redis-tools openssh-client openssh-sftp-server exim4-base dovecot-core \
    postgresql-17 postgresql-common php8.4-fpm python3-pkg-resources";

fn compare(case: &str) {
    let packages: Vec<&str> = [SERVERS, TOOLS, SYSTEM].iter().flat_map(|names| names.split(' ')).collect();
    let updated = format!("{SERVERS} {SYSTEM} {PARTS_OF_SERVERS}");
    machines_offering(&packages)
        .run(&format!(". twins.sh; start_twins {}; republish {updated}; {case}", packages.join(" ")));
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn patch_agrees_with_plain_apt() {
    compare("patch_agrees_with_plain_apt");
}

/// An odd `TWINS_SEED` cuts the power, and an even one fills the disk.
#[test]
#[ignore = "needs root and machines with systemd"]
fn patch_agrees_with_plain_apt_after_a_fault() {
    let seed: u32 = std::env::var("TWINS_SEED").map_or(1, |seed| seed.parse().expect("TWINS_SEED is a number"));
    compare(&format!("patch_agrees_after_a_fault {seed}"));
}
