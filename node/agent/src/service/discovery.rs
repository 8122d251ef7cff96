//! Finds the services of the machine, and asks the hook `detect` of the built-in packs which one each is.
//!
//! Only code that is built into the agent runs, so a question needs no approval.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::LazyLock;
use std::time::Duration;

use rollcall_ident::{StableSort as _, is_machine_daemon, mask_secrets};
use rollcall_packages::{RunningService, is_unit_among};
use rollcall_release::{built_in_packs, built_in_text};
use rollcall_steps::Hook;
use serde::Deserialize;

use super::built_in_script::{Script, run_for_unit, user_of_hooks};
use crate::context::node::NodeContext;
use crate::host::process::{Exit, listening_addresses};
use crate::host::systemd::{Bus, UnitState};
use crate::tools::package_worker::{Question, ask};

/// BOUND: one question to the package worker.
const LIMIT: Duration = Duration::from_secs(20);

/// The units that every machine has. A patch checks them like all units of no group.
const OF_THE_SYSTEM: [&str; 7] =
    ["ssh.service", "ssh@*", "sshd.service", "sshd@*", "rollcall-*", "systemd-*", "rpc*.service"];

/// BOUND: the words in one list of a `detect`, and the characters of a word.
const MAX_WORDS: usize = 2000;
const MAX_WORD_LENGTH: usize = 255;

/// The exit code with which `detect` says that the unit is not the service of its pack.
const OTHER_SERVICE: i32 = 1;

/// The pack whose links are floating addresses.
const KEEPALIVED: &str = "keepalived";

/// The part of a pack's `adopt.toml` that discovery reads.
#[derive(Deserialize)]
struct Rules {
    units: Vec<String>,
    /// Units that belong to the service, and are not adopted beside it.
    #[serde(default)]
    helper_units: Vec<String>,
    #[serde(default)]
    holds_data: bool,
    /// The packs that must all have said no.
    #[serde(default)]
    yields_to: Vec<String>,
}

static PACKS: LazyLock<Vec<(&str, Rules)>> = LazyLock::new(|| {
    let rules_of = |name| toml::from_str(built_in_text(&format!("{name}/adopt.toml"))).expect("a pack has valid rules");
    let mut packs: Vec<(&str, Rules)> = built_in_packs().map(|name| (name, rules_of(name))).collect();
    packs.stable_sort_by_key(|(_, rules)| !rules.yields_to.is_empty());
    packs
});

/// A running unit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Discovered {
    /// Its name.
    pub unit: String,
    /// The group that has it, or empty. Such a unit shows which cluster the group is.
    pub group: String,
    /// The package with its unit file, or empty.
    pub package: String,
    /// The pack that has recognized it or can't tell, or empty.
    pub pack: String,
    /// What that pack says.
    pub detection: Detection,
    /// Why that pack can't tell.
    pub problem: String,
    /// The settings without which it can't, each as `NAME=PLACEHOLDER`.
    pub missing_settings: Vec<String>,
    /// The TCP ports on which it listens.
    pub ports: BTreeSet<u16>,
    /// A patch would not restart it.
    pub is_only_listed: bool,
    /// It is disabled on a machine with Pacemaker.
    pub is_left_to_pacemaker: bool,
    /// A person has told systemd to start it at boot.
    pub is_enabled: bool,
}

/// Why a `detect` can't tell.
struct Doubt {
    problem: String,
    missing_settings: Vec<String>,
}

impl From<String> for Doubt {
    fn from(problem: String) -> Self {
        Self { problem, missing_settings: Vec::new() }
    }
}

/// What `detect` says of a unit that it recognizes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Detection {
    /// What all members of its cluster say, or empty.
    pub cluster: String,
    /// Units that share one of these belong together.
    pub links: Vec<String>,
    /// The other units that it needs.
    pub needed_units: Vec<String>,
    /// Those that it starts and stops itself.
    pub started_units: Vec<String>,
}

/// Whether a pack for a database knows units of this name.
#[must_use]
pub fn may_hold_data(unit: &str) -> bool {
    PACKS.iter().any(|(_, rules)| rules.holds_data && is_unit_among(unit, &rules.units))
}

/// Whether this built-in pack knows units of this name.
pub(super) fn is_unit_of_pack(unit: &str, pack: &str) -> bool {
    PACKS.iter().any(|(name, rules)| *name == pack && is_unit_among(unit, &rules.units))
}

/// Those of the wanted units that a pack knows by name, or that listen for other machines.
///
/// # Errors
/// systemd or the package manager can't be asked.
pub async fn discover(node: &NodeContext, is_wanted: impl Fn(&str) -> bool) -> Result<Vec<Discovered>, String> {
    let services: Vec<RunningService> = ask(Question::RunningServices(node.spared_units.clone()), LIMIT).await?;
    let runs_here = |rules: &&Rules| services.iter().any(|service| is_unit_among(&service.name, &rules.units));
    let helpers: Vec<&String> =
        PACKS.iter().map(|(_, rules)| rules).filter(runs_here).flat_map(|it| &it.helper_units).collect();
    let is_helper = |unit: &str| helpers.iter().any(|helper| is_unit_among(unit, &[helper.as_str()]));
    let (mut bus, mut all, mut servers) = (Bus::default(), Vec::new(), Vec::new());
    for service in services {
        if !is_wanted(&service.name) || is_unit_among(&service.name, &OF_THE_SYSTEM) || is_helper(&service.name) {
            continue;
        }
        let state = bus.peek(&service.name).await.map_err(|error| format!("{}: {error}", service.name))?;
        let addresses = listening_addresses(state.main_pid);
        let packs: Vec<_> = PACKS.iter().filter(|(_, rules)| is_unit_among(&service.name, &rules.units)).collect();
        let group = node.group_of(&state).map(|group| group.to_string()).unwrap_or_default();
        let is_left_to_pacemaker = bus.is_left_to_pacemaker(&state).await;
        let gets_no_group = service.is_only_listed || is_left_to_pacemaker || is_machine_daemon(&service.name);
        if !group.is_empty() || !gets_no_group {
            servers.push((service.name.clone(), addresses.clone()));
        }
        if packs.is_empty() && (!group.is_empty() || addresses.iter().all(|it| it.ip().is_loopback())) {
            continue;
        }
        let package: Option<String> = ask(Question::OwnerOf(service.unit_file.clone()), LIMIT).await?;
        let ports = addresses.iter().map(SocketAddr::port).collect();
        let (unit, package) = (service.name.clone(), package.unwrap_or_default());
        let (is_only_listed, is_enabled) = (service.is_only_listed, state.is_enabled());
        let mut found = Discovered {
            unit,
            group,
            package,
            ports,
            is_only_listed,
            is_left_to_pacemaker,
            is_enabled,
            ..Discovered::default()
        };
        for (pack, rules) in packs {
            if rules.yields_to.contains(&found.pack) {
                continue;
            }
            match detect(pack, node, &service, &state).await {
                Ok(None) => {}
                Ok(Some(detection)) => {
                    let (problem, missing_settings) = Default::default();
                    found = Discovered { pack: (*pack).to_owned(), detection, problem, missing_settings, ..found };
                    break;
                }
                Err(Doubt { problem, missing_settings }) => {
                    let problem = mask_secrets(&problem);
                    found = Discovered { pack: (*pack).to_owned(), problem, missing_settings, ..found };
                }
            }
        }
        all.push(found);
    }
    for holder in all.iter_mut().filter(|found| found.pack == KEEPALIVED) {
        let Detection { links, needed_units, .. } = &mut holder.detection;
        let behind =
            servers.iter().filter(|(unit, addresses)| *unit != holder.unit && listens_at_any(addresses, links));
        needed_units.extend(behind.map(|(unit, _)| unit.clone()));
    }
    Ok(all)
}

fn listens_at_any<'a>(listening: impl IntoIterator<Item = &'a SocketAddr>, floating: &[String]) -> bool {
    let floating: Vec<IpAddr> = floating.iter().filter_map(|text| text.split('/').next()?.parse().ok()).collect();
    let serves = |own: IpAddr, address: &IpAddr| {
        own.to_canonical() == *address || (own.is_unspecified() && (own.is_ipv6() || address.is_ipv4()))
    };
    listening.into_iter().any(|own| floating.iter().any(|address| serves(own.ip(), address)))
}

/// `None` if the unit is not the pack's service. The hook runs as the server's user if the pack's other
/// hooks do.
async fn detect(
    pack: &str,
    node: &NodeContext,
    service: &RunningService,
    state: &UnitState,
) -> Result<Option<Detection>, Doubt> {
    let user = user_of_hooks(pack, &service.user, state.main_pid)?;
    let end = run_for_unit(node, pack, Script::Detect, state, user).await?;
    let words = |key: &str| {
        let all = end.output.status_lines.get(key).unwrap_or_default().split_whitespace();
        all.take(MAX_WORDS).map(|word| word.chars().take(MAX_WORD_LENGTH).collect()).collect()
    };
    match end.exit {
        Exit::Code(0) => Ok(Some(Detection {
            cluster: end.output.status("cluster").unwrap_or_default().chars().take(200).collect(),
            links: words("links"),
            needed_units: words("needs"),
            started_units: words("starts"),
        })),
        Exit::Code(OTHER_SERVICE) => Ok(None),
        _ => Err(Doubt {
            problem: end.last_line().map_or_else(|| end.summary(Hook::Detect), str::to_owned),
            missing_settings: words("settings"),
        }),
    }
}
