//! What an adoption does to a node.

use std::fmt;

use rollcall_ident::ReleaseIdent;

/// What the group's catch-up does to a member that runs another release than the target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CatchUp {
    /// It rolls the member to the target.
    Update,
    /// The same, to a lower version.
    Downgrade,
    /// The member keeps its newer version.
    Keep,
    /// The member keeps its older version, because the pack forbids the hop.
    ForbiddenHop,
    /// Nothing, until an operator starts a rollout.
    Manual,
}

/// What becomes of a node on which the service was found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Placement {
    /// A member keeps this release, because the group has had a rollout.
    Stays(ReleaseIdent),
    /// It is adopted with the release that describes it, and needs no step.
    Joins,
    /// It is adopted with another release than this target of the group.
    JoinsBeside(ReleaseIdent, CatchUp),
}

/// Whether an adoption leads to a restart. It is displayed as a sentence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    /// It does not.
    Nothing,
    /// A catch-up restarts a new member.
    Restart,
    /// A catch-up takes a new member to a lower version.
    Downgrade,
}

impl Placement {
    /// `found` describes the node, and `running` is its release if it is a member. `target` includes any configuration.
    #[must_use]
    pub fn of(
        found: &ReleaseIdent,
        running: Option<&ReleaseIdent>,
        target: Option<&ReleaseIdent>,
        catch_up: CatchUp,
    ) -> Self {
        let Some(target) = target else { return Self::Joins };
        match running.filter(|running| running.package() == found.package()) {
            Some(running) => Self::Stays(running.clone()),
            None if target == found => Self::Joins,
            None => Self::JoinsBeside(target.clone(), catch_up),
        }
    }

    /// What the group's catch-up then does.
    #[must_use]
    pub fn effect(&self) -> Effect {
        match self {
            Self::JoinsBeside(_, CatchUp::Update) => Effect::Restart,
            Self::JoinsBeside(_, CatchUp::Downgrade) => Effect::Downgrade,
            Self::JoinsBeside(_, CatchUp::Keep | CatchUp::ForbiddenHop | CatchUp::Manual)
            | Self::Joins
            | Self::Stays(_) => Effect::Nothing,
        }
    }

    /// What an operator should know of a node that `found` describes.
    #[must_use]
    pub fn note(&self, found: &ReleaseIdent) -> Option<String> {
        match self {
            Self::Joins => None,
            Self::Stays(own) => {
                (own.bare() != *found).then(|| "keeps its release; `upgrade` changes settings".to_owned())
            }
            Self::JoinsBeside(target, catch_up) => Some(match catch_up {
                CatchUp::Update => format!("the group's catch-up rolls it to {target}"),
                CatchUp::Downgrade => {
                    format!("the group has left this version, so its catch-up downgrades it to {target}")
                }
                CatchUp::Keep => format!("keeps its version, which is newer than the group's {}", target.version()),
                CatchUp::ForbiddenHop => format!(
                    "keeps its version, because the pack forbids the hop to {}; see `rollcall doctor`",
                    target.version()
                ),
                CatchUp::Manual => format!("lacks {target} until the group's next rollout"),
            }),
        }
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Nothing => "Nothing is restarted.",
            Self::Restart => "The group's catch-up then restarts some of them.",
            Self::Downgrade => "The group's catch-up then downgrades some of them.",
        })
    }
}
