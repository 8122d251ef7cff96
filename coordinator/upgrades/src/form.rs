//! Chooses who installs the packages of a new release.

use std::fmt;

use rollcall_ident::Feature;

/// The first version whose agents install a manifest's packages.
const FIRST_AGENT_VERSION: [u32; 2] = [0, 4];

/// Who installs a release's system packages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Form {
    /// The agent, as the manifest says.
    New,
    /// The release's own hooks.
    Old(OldFormCause),
}

/// Why a release gets the old form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OldFormCause {
    /// A person has asked for it.
    Requested,
    /// The cluster has this feature level.
    Level(u32),
    /// These nodes have an old agent.
    Agents(Vec<String>),
    /// This file of the release chooses packages, or uses the code that installs them.
    OwnCode(String),
}

/// What is known of a member's agent.
#[derive(Debug, Clone, Copy)]
pub enum Agent<'a> {
    /// It has answered, with this platform or an empty one.
    Answered(&'a str),
    /// It could not be asked, and had this version when it was last connected.
    LastSeen(&'a str),
}

impl Form {
    /// The new form, if the cluster and the agent of every named node can use it.
    pub fn for_cluster<'a>(level: u32, agents: impl IntoIterator<Item = (&'a str, Agent<'a>)>) -> Self {
        let old = agents.into_iter().filter(|(_, agent)| agent.is_old());
        let old: Vec<_> = old.map(|(node, _)| node.to_owned()).collect();
        if !Feature::PackagePlans.is_in(level) {
            Self::Old(OldFormCause::Level(level))
        } else if old.is_empty() {
            Self::New
        } else {
            Self::Old(OldFormCause::Agents(old))
        }
    }
}

impl Agent<'_> {
    fn is_old(self) -> bool {
        match self {
            Self::Answered(platform) => platform.is_empty(),
            Self::LastSeen(version) => {
                version.split('.').map_while(|part| part.parse::<u32>().ok()).lt(FIRST_AGENT_VERSION)
            }
        }
    }
}

impl fmt::Display for OldFormCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Requested => f.write_str("--old-agents asks for that"),
            Self::Level(level) => write!(f, "the cluster is at feature level {level}; upgrade the peers"),
            Self::Agents(nodes) => match nodes.as_slice() {
                [node] => write!(f, "the agent of {node} is older than 0.4; upgrade it"),
                [node, others @ ..] => {
                    write!(f, "the agents of {node} and {} more are older than 0.4; upgrade them", others.len())
                }
                [] => f.write_str("an agent is older than 0.4"),
            },
            Self::OwnCode(file) => write!(f, "its {file} chooses or installs packages itself"),
        }
    }
}
