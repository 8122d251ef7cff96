//! Decides which units a patch restarts, and which it only lists.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::Result;
use crate::patterns::Patterns;
use crate::systemd::{self, Properties};

/// A restart of these would end sessions, cut the network, stop guests, repeat the boot's work or kill an installation.
const NEVER_RESTARTED: &str = "\
    dbus dbus-broker systemd-logind user@* user-runtime-dir@* ssh@* sshd@* *getty *getty@* autovt@* emergency rescue \
    display-manager gdm gdm3 lightdm sddm xdm \
    network networking ifup@* systemd-networkd NetworkManager* ModemManager wpa_supplicant* iwd dhcpcd* connman \
    openvswitch* ovs-vswitchd ovsdb-server firewalld nftables iptables ip6tables netfilter-persistent ufw \
    openvpn* wg-quick@* strongswan* ipsec tinc* tailscaled zerotier-one frr quagga bird bird6 \
    docker containerd crio libvirtd libvirt-guests virtlogd virtlockd virtqemud xendomains lxc* lxd* incus* \
    systemd-nspawn@* iscsid open-iscsi rc-local cloud-init* cloud-config cloud-final \
    apt-daily apt-daily-upgrade unattended-upgrades packagekit dnf-automatic* dnf5-automatic dnf-makecache";

/// A unit's restart also restarts the units that these properties name.
const PROPAGATING: [&str; 4] = ["RequiredBy", "RequisiteOf", "BoundBy", "ConsistsOf"];

const PROPERTIES: &str = "Id,Names,LoadState,ActiveState,SubState,Type,KillMode,MainPID,InvocationID,RefuseManualStart,\
                          RefuseManualStop,Transient,TriggeredBy,RequiredBy,RequisiteOf,BoundBy,ConsistsOf";

/// Some units, and all that restart with them, by their real names.
pub(super) struct Units {
    known: BTreeMap<String, Properties>,
    forbidden: Patterns,
}

/// The patterns of the units that must not be restarted.
pub(super) fn forbidden(no_restart: &[String]) -> Result<Patterns> {
    Patterns::new(NEVER_RESTARTED.split(' ').chain(no_restart.iter().map(String::as_str)))
}

impl Units {
    pub fn load<'a>(names: impl IntoIterator<Item = &'a String>, no_restart: &[String]) -> Result<Self> {
        let mut units = Self { known: BTreeMap::new(), forbidden: forbidden(no_restart)? };
        let mut asked: BTreeSet<String> = names.into_iter().cloned().collect();
        let mut level = Vec::from_iter(asked.clone());
        while !level.is_empty() {
            for unit in systemd::show(PROPERTIES, &std::mem::take(&mut level))? {
                let id = unit.get("Id").cloned().unwrap_or_default();
                units.known.insert(id.clone(), unit);
                level.extend(units.dependents_of(&id).map(str::to_owned).filter(|name| asked.insert(name.clone())));
            }
        }
        Ok(units)
    }

    /// Empty if the unit or the property is unknown.
    pub fn get(&self, unit: &str, property: &str) -> &str {
        self.known.get(unit).and_then(|properties| properties.get(property)).map_or("", String::as_str)
    }

    pub fn is_up(&self, unit: &str) -> bool {
        matches!(self.get(unit, "ActiveState"), "active" | "activating" | "reloading")
    }

    fn dependents_of(&self, unit: &str) -> impl Iterator<Item = &str> {
        PROPAGATING.map(|property| self.get(unit, property)).into_iter().flat_map(str::split_whitespace)
    }

    /// The unit, and the running units that restart with it.
    pub fn reach_of<'a>(&'a self, unit: &'a str) -> BTreeSet<&'a str> {
        let mut reach = BTreeSet::from([unit]);
        let mut open = vec![unit];
        while let Some(next) = open.pop() {
            open.extend(self.dependents_of(next).filter(|it| self.is_up(it) && reach.insert(it)));
        }
        reach
    }

    fn has_name(&self, unit: &str, is_wanted: impl Fn(&str) -> bool) -> bool {
        let mut names = self.get(unit, "Names").split_whitespace().chain([unit]);
        names.any(|name| is_wanted(name) || name.strip_suffix(".service").is_some_and(&is_wanted))
    }

    pub fn is_among(&self, unit: &str, names: &[String]) -> bool {
        self.has_name(unit, |name| names.iter().any(|it| it == name))
    }

    /// Whether the unit does one piece of work and then ends, as a timer's backup or the server of one connection does.
    fn is_job(&self, unit: &str) -> bool {
        let is_started_by = |kind: &str| self.get(unit, "TriggeredBy").split_whitespace().any(|it| it.ends_with(kind));
        (self.get(unit, "Type") == "oneshot" && self.get(unit, "ActiveState") == "activating")
            || self.get(unit, "Transient") == "yes"
            || is_started_by(".timer")
            || (unit.contains('@') && is_started_by(".socket"))
    }

    /// Whether a unit among `names` can't run without this one, whether it runs now or not.
    pub fn is_needed_by(&self, unit: &str, names: &[String]) -> bool {
        let (mut seen, mut open) = (BTreeSet::new(), vec![unit]);
        while let Some(next) = open.pop() {
            open.extend(self.dependents_of(next).filter(|it| seen.insert(*it)));
        }
        seen.iter().any(|it| self.is_among(it, names))
    }

    /// Whether the unit itself must not be restarted. A job that is under way would run twice.
    pub fn is_forbidden(&self, unit: &str) -> bool {
        self.is_job(unit) || self.has_name(unit, |name| self.forbidden.matches(name))
    }

    /// Whether its restart would be refused, or would reach a unit that must not be restarted or is `protected`.
    pub fn is_only_listed(&self, unit: &str, protected: &[String]) -> bool {
        let refuses = ["RefuseManualStart", "RefuseManualStop"].iter().any(|it| self.get(unit, it) == "yes");
        refuses || self.reach_of(unit).iter().any(|it| self.is_forbidden(it) || self.is_among(it, protected))
    }

    /// Whether a restart would leave all of these processes alone, as that of cron leaves its jobs.
    pub fn outlive_a_restart(&self, unit: &str, pids: &[u32]) -> bool {
        let has_main = self.get(unit, "MainPID").parse().is_ok_and(|main| pids.contains(&main));
        matches!(self.get(unit, "KillMode"), "process" | "none") && !has_main
    }

    /// Those of the units whose restart restarts all of them, each once where the dependencies allow that.
    pub fn roots_among<'a>(&'a self, units: &'a BTreeSet<String>) -> Vec<&'a str> {
        let mut widest_first: Vec<&str> = units.iter().map(String::as_str).collect();
        widest_first.sort_by_key(|unit| std::cmp::Reverse(self.reach_of(unit).len()));
        let mut reached = BTreeSet::new();
        widest_first.retain(|unit| {
            let is_root = !reached.contains(unit);
            reached.extend(self.reach_of(unit));
            is_root
        });
        widest_first
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each line has a unit's name and its properties. A unit is active unless its line says otherwise.
    fn units(lines: &[&str], no_restart: &[&str]) -> Units {
        let unit = |line: &&str| {
            let mut words = line.split(' ');
            let name = words.next().unwrap().to_owned();
            let pairs = ["ActiveState=active"].into_iter().chain(words).map(|pair| pair.split_once('=').unwrap());
            (name, pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect())
        };
        let no_restart: Vec<String> = no_restart.iter().map(ToString::to_string).collect();
        Units { known: lines.iter().map(unit).collect(), forbidden: forbidden(&no_restart).unwrap() }
    }

    #[test]
    fn a_restart_must_not_reach_a_forbidden_or_protected_unit() {
        let lines = [
            "docker.service",
            "below-docker.service RequiredBy=docker.service",
            "alias.service Names=dbus.service",
            "mine@1.service",
            "auditd.service RefuseManualStop=yes",
            "backup.service Type=oneshot ActiveState=activating",
            "nightly.service TriggeredBy=nightly.timer",
            "run-u7.service Transient=yes",
            "rsync@3.service TriggeredBy=rsync.socket",
            "below-group.service ConsistsOf=group.service",
            "group.service",
            "free.service BoundBy=lxc.service",
            "lxc.service ActiveState=inactive",
        ];
        let units = units(&lines, &["mine@*"]);
        let protected = ["group.service".to_owned()];
        let restarted: Vec<_> = units.known.keys().filter(|unit| !units.is_only_listed(unit, &protected)).collect();
        assert_eq!(restarted, ["free.service"]);
    }

    #[test]
    fn a_unit_that_restarts_with_another_gets_no_restart_of_its_own() {
        let units = units(&["a", "b RequiredBy=a", "c BoundBy=d", "d BoundBy=c", "e"], &[]);
        assert_eq!(units.roots_among(&units.known.keys().cloned().collect()), ["b", "c", "e"]);
    }

    #[test]
    fn a_stopped_unit_still_needs_its_dependencies() {
        let units = units(&["base RequiredBy=proxy", "proxy BoundBy=db", "db ActiveState=inactive", "app"], &[]);
        let needed: Vec<_> = units.known.keys().filter(|unit| units.is_needed_by(unit, &["db".to_owned()])).collect();
        assert_eq!(needed, ["base", "proxy"]);
    }

    #[test]
    fn a_job_of_cron_is_no_reason_to_restart_it() {
        let units = units(&["cron KillMode=process MainPID=7", "web KillMode=mixed MainPID=7"], &[]);
        assert!(units.outlive_a_restart("cron", &[8]));
        assert!(!units.outlive_a_restart("cron", &[7, 8]) && !units.outlive_a_restart("web", &[8]));
    }
}
