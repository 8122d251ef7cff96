//! Builds groups. The service's package is `web`.

use rollcall_ident::ReleaseIdent;
use rollcall_upgrades::upgrade::{ChosenVersions, Group, Member, VersionInputs, WantedVersions};
use rollcall_upgrades::{Installed, Inventory, Manager, Pin, Pins, Refusal, ident_version};

pub const DEBIAN_12: &str = "debian-12/amd64";
pub const DEBIAN_13: &str = "debian-13/arm64";

pub fn words(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

/// `NAME INSTALLED OFFERED… / AVAILABLE…`
pub fn package(text: &str) -> Installed {
    let (upgrades, available) = text.split_once('/').unwrap_or((text, ""));
    let mut upgrades = words(upgrades).into_iter();
    Installed {
        name: upgrades.next().unwrap(),
        version: upgrades.next().unwrap(),
        offered: upgrades.collect(),
        available: words(available),
        manager: Manager::Apt,
        ..Installed::default()
    }
}

/// Packages, separated by commas.
pub fn inventory(text: &str) -> Inventory {
    Inventory {
        platform: DEBIAN_12.to_owned(),
        packages: text.split(',').map(package).collect(),
        ..Inventory::default()
    }
}

/// `NAME=VERSION`, separated by spaces.
pub fn pins(text: &str) -> Pins {
    let mut all =
        text.split(' ').map(|pin| pin.split_once('=').unwrap()).map(|(name, version)| Pin::new(name, version));
    Pins { own: all.next().unwrap(), extra: all.collect() }
}

pub fn release(version: &str, number: usize) -> ReleaseIdent {
    format!("local/web/{}/202601010000{number:02}", ident_version(version)).parse().unwrap()
}

pub fn named(version: &str) -> WantedVersions {
    WantedVersions::Named { version: version.to_owned(), earlier: None }
}

/// A group and a command.
#[derive(Debug, Clone)]
pub struct Case {
    pub group: Group,
    pub current: Pins,
    pub packages: Vec<String>,
    pub wanted_versions: WantedVersions,
    pub changes_settings: bool,
}

impl Case {
    /// A plain `upgrade` of the members m1, m2 and so on, which all run the group's target.
    pub fn new(current: &str, inventories: &[&str]) -> Self {
        let current = pins(current);
        let target = Some(release(&current.own.version, 0));
        let members = inventories.iter().enumerate().map(|(index, text)| Member {
            name: format!("m{}", index + 1),
            release: target.clone(),
            has_drift: false,
            is_left_out: false,
            is_away: false,
            is_out: false,
            is_discounted: false,
            answer: Ok(inventory(text)),
        });
        let members = members.collect();
        let group = Group { name: "web.default".to_owned(), target, members, ..Group::default() };
        Self { group, current, packages: Vec::new(), wanted_versions: WantedVersions::Newest, changes_settings: false }
    }

    pub fn inventory(&mut self, index: usize) -> &mut Inventory {
        self.group.members[index].answer.as_mut().unwrap()
    }

    pub fn disconnect(&mut self, index: usize) {
        self.group.members[index].is_away = true;
        self.group.members[index].answer = Err("its agent is not connected".to_owned());
    }

    pub fn choose(&self) -> Result<ChosenVersions, Refusal> {
        let Self { group, current, packages, wanted_versions, changes_settings } = self;
        let survey = &group.survey(matches!(wanted_versions, WantedVersions::Named { .. }))?;
        ChosenVersions::make(&VersionInputs {
            group,
            survey,
            current,
            packages,
            wanted_versions,
            changes_settings: *changes_settings,
        })
    }

    /// The chosen versions, or the refusal.
    pub fn outcome(&self) -> String {
        match self.choose() {
            Ok(choice) if choice.is_up_to_date => format!("up to date: {}", choice.text()),
            Ok(choice) => choice.text(),
            Err(refusal) => refusal.to_string(),
        }
    }
}
