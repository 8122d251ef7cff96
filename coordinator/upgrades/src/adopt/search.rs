//! Decides from a node's inventory which package and unit are the service.

use crate::{Installed, Inventory, NodeTexts, Pin, Pins, Refusal, Unit};

/// What `adopt` looks for.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Search {
    /// The group that adopts.
    pub group: String,
    /// Shell patterns. The first that is installed is the service's package.
    pub packages: Vec<String>,
    /// Further packages, which must all be installed.
    pub extra_packages: Vec<String>,
    /// Shell patterns. Without any, the units are those of the package.
    pub units: Vec<String>,
    /// The unit of the group's members, unless the command names one. It wins over a node's other units.
    pub usual_unit: Option<String>,
    /// A node without any of the packages may have a unit that no package ships.
    pub takes_unpackaged: bool,
}

/// The service on one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// What is installed. `None` if no package ships the unit.
    pub pins: Option<Pins>,
    /// The unit that runs it.
    pub unit: String,
}

/// A node on which the service was found.
#[derive(Debug, Clone, Copy)]
pub struct Adoptee<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its answer.
    pub inventory: &'a Inventory,
    /// The service there.
    pub finding: &'a Finding,
}

impl Search {
    /// Finds the service on each node, which comes with its name and its answer.
    ///
    /// # Errors
    /// Names each node that gave no inventory, or on which something is missing or ambiguous.
    pub fn find_on<'a>(
        &self,
        nodes: impl IntoIterator<Item = (&'a str, Result<&'a Inventory, String>)>,
    ) -> Result<Vec<Finding>, Refusal> {
        let mut findings = Vec::new();
        let mut problems = NodeTexts::default();
        for (node, answer) in nodes {
            match answer.and_then(|inventory| self.finding(inventory)) {
                Ok(finding) => findings.push((node, finding)),
                Err(problem) => problems.add(node, problem),
            }
        }
        // An upgrade of the group would install the package on all of them.
        if let Some((other, _)) = findings.iter().find(|(_, finding)| finding.pins.is_some()) {
            for (node, Finding { unit, .. }) in findings.iter().filter(|(_, finding)| finding.pins.is_none()) {
                problems
                    .add(node, format!("no package ships its {unit}, unlike that of {other}; a group can't have both"));
            }
        }
        if problems.is_empty() {
            Ok(findings.into_iter().map(|(_, finding)| finding).collect())
        } else {
            Err(Refusal::NotAdoptable { group: self.group.clone(), problems })
        }
    }

    fn finding(&self, inventory: &Inventory) -> Result<Finding, String> {
        let missing_package = match self.pins(inventory) {
            Ok(pins) => return Ok(Finding { pins: Some(pins), unit: self.unit(inventory)? }),
            Err(problem) if !self.takes_unpackaged || !inventory.packages.is_empty() => return Err(problem),
            Err(problem) => problem,
        };
        if inventory.units.is_empty() && !self.packages.is_empty() {
            return Err(missing_package);
        }
        let unit = self.unit(inventory)?;
        match inventory.units.iter().find(|found| found.name == unit).and_then(|found| found.owner.as_deref()) {
            Some("") => Ok(Finding { pins: None, unit }),
            Some(owner) => Err(format!("the package {owner} ships {unit}; pass --package {owner}")),
            None => Err(missing_package),
        }
    }

    fn pins(&self, inventory: &Inventory) -> Result<Pins, String> {
        let pin = |package: &Installed| Pin::new(&package.name, &package.version);
        let own = inventory.first_package_beside(&self.extra_packages);
        let own = own.ok_or_else(|| format!("{} is not installed", self.packages.join(" or ")))?;
        let mut pins = Pins { own: pin(own), extra: Vec::new() };
        for name in self.extra_packages.iter().chain(inventory.unit_packages.iter().map(|package| &package.name)) {
            if pins.get(name).is_none() {
                pins.extra.push(pin(inventory.package(name).ok_or_else(|| format!("{name} is not installed"))?));
            }
        }
        Ok(pins)
    }

    fn unit(&self, inventory: &Inventory) -> Result<String, String> {
        let matching = |matches: &dyn Fn(&Unit) -> bool| {
            Some(inventory.units.iter().filter(|unit| matches(unit)).collect::<Vec<_>>()).filter(|all| !all.is_empty())
        };
        let keeps_units = self.usual_unit.is_some();
        let candidates = matching(&|unit| keeps_units && unit.group.as_ref() == Some(&self.group))
            .or_else(|| matching(&|unit| unit.is_active && self.usual_unit.as_ref() == Some(&unit.name)))
            .or_else(|| matching(&|unit| unit.is_active))
            .unwrap_or_else(|| inventory.units.iter().collect());
        match candidates[..] {
            [Unit { name, group: Some(group), .. }] if *group != self.group => {
                Err(format!("{name} already belongs to {group}"))
            }
            [unit] => Ok(unit.name.clone()),
            [] if !inventory.oneshot_units.is_empty() => Err(format!(
                "{} has Type=oneshot, so it has no process that the agent could watch; name the unit that runs the \
                 server with --unit, or give this one Type=exec and a command that stays in the foreground, such as \
                 Compose's `up` without `-d`",
                inventory.oneshot_units[0]
            )),
            [] if self.units.is_empty() => {
                let package = inventory.first_package_beside(&self.extra_packages).map_or("it", |own| &own.name);
                Err(format!("{package} has no systemd service; name the unit with --unit"))
            }
            [] => Err(format!("it has no unit {}; name the unit with --unit", self.units.join(" or "))),
            _ => {
                let names: Vec<_> = candidates.iter().map(|unit| unit.name.as_str()).collect();
                Err(format!("it has the units {}; choose one with --unit", names.join(" and ")))
            }
        }
    }
}
