//! A group's members, and which of them have a say in its versions.

use rollcall_ident::ReleaseIdent;

use crate::{Inventory, Manager, NodeTexts, Refusal};

/// A group, with the answers of its members.
#[derive(Debug, Clone, Default)]
pub struct Group {
    /// Its name.
    pub name: String,
    /// Its target without a configuration. `None` before its first rollout.
    pub target: Option<ReleaseIdent>,
    /// Whether a rollout is active.
    pub is_rolling: bool,
    /// Whether its rollouts skip members that are away.
    pub skips_away: bool,
    /// Whether a schedule upgrades it. That rollout leaves the members in trouble for later.
    pub is_scheduled: bool,
    /// Its active rollout, if a newer version may replace that.
    pub replaced_rollout: Option<String>,
    /// Its members.
    pub members: Vec<Member>,
}

/// One member.
#[derive(Debug, Clone)]
pub struct Member {
    /// Its node's name.
    pub name: String,
    /// The release that it runs, without a configuration.
    pub release: Option<ReleaseIdent>,
    /// Its machine differs from that release.
    pub has_drift: bool,
    /// An operator has skipped it for the group's target.
    pub is_left_out: bool,
    /// Its agent is not connected.
    pub is_away: bool,
    /// An operator has taken its node out.
    pub is_out: bool,
    /// It is out and unavailable.
    pub is_discounted: bool,
    /// Its inventory, or why it gave none.
    pub answer: Result<Inventory, String>,
}

/// A member whose inventory counts.
#[derive(Debug, Clone, Copy)]
pub struct Machine<'a> {
    /// The member.
    pub member: &'a Member,
    /// Its inventory.
    pub inventory: &'a Inventory,
}

/// The members whose inventories count.
#[derive(Debug, Clone)]
pub struct Survey<'a> {
    /// There is at least one.
    pub machines: Vec<Machine<'a>>,
    /// A sentence about each other member.
    pub notes: Vec<String>,
}

impl Member {
    fn is_excused_as_out(&self) -> bool {
        self.is_discounted || (self.is_out && self.answer.is_err())
    }
}

impl Group {
    /// The first problem of a member that is connected and not out.
    #[must_use]
    pub fn unexpected_problem(&self) -> Option<&str> {
        let expected = self.members.iter().filter(|member| !member.is_away && !member.is_excused_as_out());
        expected.into_iter().find_map(|member| member.answer.as_ref().err()).map(String::as_str)
    }

    /// Members that are away are left out if the version is named, or if the rollout would skip them. So are members that
    /// are out, if they are unavailable or can't answer.
    ///
    /// # Errors
    /// Another member gave no inventory, or none did.
    pub fn survey(&self, is_version_named: bool) -> Result<Survey<'_>, Refusal> {
        let are_all_out = self.members.iter().all(Member::is_excused_as_out);
        let is_out = |member: &Member| member.is_excused_as_out() && !are_all_out;
        let has_answer = self.members.iter().any(|member| !is_out(member) && member.answer.is_ok());
        let may_be_away = has_answer && (is_version_named || self.skips_away);
        let mut survey = Survey { machines: Vec::new(), notes: Vec::new() };
        let mut problems = NodeTexts::default();
        for member in &self.members {
            let name = &member.name;
            match &member.answer {
                _ if is_out(member) => survey.notes.push(format!("{name} is out, so its versions do not count")),
                Ok(inventory) => survey.machines.push(Machine { member, inventory }),
                Err(_) if member.is_away && may_be_away => {
                    survey.notes.push(format!("warning: {name} is away, so its versions are unknown"));
                }
                Err(problem) if has_answer && self.is_scheduled => {
                    survey.notes.push(format!("warning: {name}: {problem}"))
                }
                Err(problem) => problems.add(name, problem.clone()),
            }
        }
        if problems.is_empty() && !survey.machines.is_empty() {
            return Ok(survey);
        }
        Err(Refusal::NoAnswer { group: self.name.clone(), problems })
    }
}

impl Survey<'_> {
    /// The service's package on the first machine that has one. `others` are further packages.
    #[must_use]
    pub fn first_package_beside(&self, others: &[String]) -> &str {
        let found = self.machines.iter().find_map(|machine| machine.inventory.first_package_beside(others));
        found.map_or("the service's package", |package| &package.name)
    }

    /// The manager whose rules order the versions.
    #[must_use]
    pub fn manager(&self) -> Manager {
        let installed = self.machines.iter().flat_map(|machine| &machine.inventory.packages);
        installed.map(|package| package.manager).next().unwrap_or_default()
    }
}
