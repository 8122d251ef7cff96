//! The systemd units that Rollcall knows by name. A pattern may begin or end with `*`.

/// These serve one login.
const SESSIONS: &str = "user@* user-runtime-dir@* ssh@* sshd@* *getty *getty@* autovt@* emergency rescue";

/// A restart of these would end sessions, cut the network, stop guests, repeat the boot's work or kill an installation.
const NEVER_RESTARTED: &str = "\
    dbus dbus-broker systemd-logind display-manager gdm gdm3 lightdm sddm xdm \
    network networking ifup@* systemd-networkd NetworkManager* ModemManager wpa_supplicant* iwd dhcpcd* connman \
    openvswitch* ovs-vswitchd ovsdb-server firewalld nftables iptables ip6tables netfilter-persistent ufw \
    openvpn* wg-quick@* strongswan* ipsec tinc* tailscaled zerotier-one frr quagga bird bird6 \
    docker containerd crio libvirtd libvirt-guests virtlogd virtlockd virtqemud xendomains lxc* lxd* incus* \
    systemd-nspawn@* iscsid open-iscsi rc-local cloud-init* cloud-config cloud-final \
    apt-daily apt-daily-upgrade unattended-upgrades packagekit dnf-automatic* dnf5-automatic dnf-makecache";

/// These are among those, but can't work beside a newer version of their own helper programs. Their containers outlive a restart.
const RESTARTED_FOR_OWN_UPDATE: &str = "containerd";

/// Their packages start them without enabling them, and nothing misses them after a boot.
const DISPENSABLE: &str = "apache-htcacheclean apache-htcacheclean@*";

/// These listen for other machines, but serve only their own. Their copies form no cluster.
const MACHINE_DAEMONS: &str = "\
    postfix postfix@* exim exim4 sendmail opensmtpd \
    prometheus-node-exporter node_exporter node-exporter prometheus-process-exporter process_exporter process-exporter \
    zabbix-agent zabbix-agent2 nagios-nrpe-server nrpe munin-node snmpd collectd telegraf netdata monit pmcd \
    check-mk-agent* cmk-agent-ctl-daemon datadog-agent* grafana-agent alloy \
    rsyslog syslog-ng fluent-bit promtail filebeat metricbeat \
    puppet salt-minion cf-serverd bacula-fd bareos-fd bareos-filedaemon \
    chrony chronyd ntp ntpd ntpsec avahi-daemon cups cockpit cockpit-* webmin dropbear rsync rsyncd xinetd inetd";

/// Whether the unit serves one login.
#[must_use]
pub fn is_login_session(unit: &str) -> bool {
    is_among(unit, SESSIONS)
}

/// Whether a patch never restarts a unit of this name. A machine may have other reasons to spare a unit.
#[must_use]
pub fn is_only_listed(unit: &str) -> bool {
    is_login_session(unit) || is_among(unit, NEVER_RESTARTED)
}

/// Whether a unit that is only listed must restart all the same when its own package changes.
#[must_use]
pub fn needs_restart_for_own_update(unit: &str) -> bool {
    is_among(unit, RESTARTED_FOR_OWN_UPDATE)
}

/// Whether it does no harm that a boot leaves the unit off.
#[must_use]
pub fn is_dispensable(unit: &str) -> bool {
    is_among(unit, DISPENSABLE)
}

/// Whether the unit is one of the usual daemons of every machine, which need no group.
#[must_use]
pub fn is_machine_daemon(unit: &str) -> bool {
    is_among(unit, MACHINE_DAEMONS)
}

/// Whether the unit is an instance of a template, such as `ceph-mon@m1.service`.
#[must_use]
pub fn is_template_instance(unit: &str) -> bool {
    unit.contains('@')
}

fn is_among(unit: &str, patterns: &str) -> bool {
    let name = unit.strip_suffix(".service").unwrap_or(unit);
    patterns.split(' ').any(|pattern| {
        let text = pattern.trim_matches('*');
        match (pattern.starts_with('*'), pattern.ends_with('*')) {
            (true, true) => name.contains(text),
            (true, false) => name.ends_with(text),
            (false, true) => name.starts_with(text),
            (false, false) => name == text,
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_names() {
        for unit in
            ["user@1000.service", "serial-getty@ttyS0.service", "console-getty.service", "docker", "bird.service"]
        {
            assert!(is_only_listed(unit), "{unit}");
        }
        for unit in ["docker-registry.service", "firebird.service", "docker.socket", ""] {
            assert!(!is_only_listed(unit), "{unit}");
        }
        assert!(is_machine_daemon("postfix@-.service") && !is_machine_daemon("prometheus.service"));
    }
}
