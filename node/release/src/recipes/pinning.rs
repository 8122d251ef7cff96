//! Converts between a release's settings and the exact versions of its packages.

use std::collections::{BTreeMap, BTreeSet};

use crate::PackagePin;
use rollcall_upgrades::{Pin, Pins};

use super::catalog::PinRule;
use super::error::RecipeError;
use super::settings::{Settings, Values};

/// The setting with the version of the service's own package.
pub const VERSION: &str = "version";

/// The setting with further packages, as `NAME=VERSION` separated by spaces.
pub const EXTRA_PACKAGES: &str = "extra_packages";

/// BOUND: a name, a version or a platform. Debian's longest have about 100 bytes.
const MAX_PIN_TEXT: usize = 256;

impl Settings {
    /// The service's own package, if the settings name it.
    pub fn own_package(&self) -> Option<&str> {
        let key = self.pack.package_setting()?;
        Some(self.get(&key)).filter(|name| !name.is_empty())
    }

    /// The names of the further packages.
    pub fn extra_packages(&self) -> Vec<String> {
        extra_pins(self.get(EXTRA_PACKAGES)).map(|(name, _)| name.to_owned()).collect()
    }

    /// The pins. `usual_package` is the service's own unless the settings name another. Its version may be empty.
    pub fn pins(&self, usual_package: &str) -> Pins {
        let own = Pin {
            package: self.own_package().unwrap_or(usual_package).to_owned(),
            version: self.get(VERSION).to_owned(),
            platforms: self.by_platform(|values| values.get(VERSION).map(String::as_str)),
        };
        let extra = extra_pins(self.get(EXTRA_PACKAGES)).map(|(name, version)| {
            let mut platforms = self.by_platform(|values| {
                extra_pins(values.get(EXTRA_PACKAGES)?).find(|(other, _)| *other == name).map(|(_, version)| version)
            });
            if platforms.values().all(|other| other == version) {
                platforms.clear();
            }
            Pin { package: name.to_owned(), version: version.to_owned(), platforms }
        });
        Pins { own, extra: extra.collect() }
    }

    fn by_platform(&self, version_in: impl Fn(&Values) -> Option<&str>) -> BTreeMap<String, String> {
        let versions = self.platforms.iter().filter_map(|(platform, values)| Some((platform, version_in(values)?)));
        versions.map(|(platform, version)| (platform.clone(), version.to_owned())).collect()
    }

    /// The settings that pin a package.
    pub(super) fn pin_keys(&self) -> Vec<String> {
        let rules = self.pack.adoption_rules().pins.into_iter();
        let keys = rules.flat_map(|rule| rule.package_setting.into_iter().chain([rule.version_setting]));
        keys.chain([EXTRA_PACKAGES.to_owned()]).collect()
    }

    /// Replaces the pins.
    pub fn pin(&mut self, pins: &Pins) -> Result<(), RecipeError> {
        pins.all().try_for_each(check).map_err(RecipeError::Failed)?;
        let package = &pins.own.package;
        match self.pack.package_setting() {
            Some(key) => self.set(&key, package.clone()),
            None if self.pack.adoption_rules().packages.contains(package) => {}
            None => {
                return Err(RecipeError::Failed(format!(
                    "the pack {} can't run the package {package}",
                    self.pack.name
                )));
            }
        }
        let extra_on = |platform: &str| {
            let each: Vec<_> =
                pins.extra.iter().map(|pin| format!("{}={}", pin.package, pin.version_on(platform))).collect();
            each.join(" ")
        };
        self.set(VERSION, pins.own.version.clone());
        self.set(EXTRA_PACKAGES, extra_on(""));
        for (platform, version) in &pins.own.platforms {
            self.platforms.entry(platform.clone()).or_default().insert(VERSION.to_owned(), version.clone());
        }
        for platform in pins.extra.iter().flat_map(|pin| pin.platforms.keys()).collect::<BTreeSet<_>>() {
            self.platforms.entry(platform.clone()).or_default().insert(EXTRA_PACKAGES.to_owned(), extra_on(platform));
        }
        Ok(())
    }

    /// What the agent installs: the same as the pack's shell function `pins` prints.
    pub fn manifest_pins(&self) -> Result<Vec<PackagePin>, RecipeError> {
        let pins = self.pins("");
        if self.get(EXTRA_PACKAGES).split_whitespace().count() != pins.extra.len() {
            return Err(RecipeError::Usage(format!("{EXTRA_PACKAGES} must be NAME=VERSION, separated by spaces")));
        }
        let mut all = Vec::new();
        for rule in self.pack.adoption_rules().pins {
            let version = self.get(&rule.version_setting);
            if !version.is_empty() {
                let platforms = self.by_platform(|values| values.get(&rule.version_setting).map(String::as_str));
                all.push(PackagePin::new(self.names_for(&rule, version)?, version.to_owned(), platforms));
            }
        }
        all.extend(pins.extra.into_iter().map(|pin| PackagePin::new(vec![pin.package], pin.version, pin.platforms)));
        all.into_iter().collect::<Result<_, _>>().map_err(RecipeError::Usage)
    }

    fn names_for(&self, rule: &PinRule, version: &str) -> Result<Vec<String>, RecipeError> {
        if let Some(name) = rule.package_setting.as_ref().map(|key| self.get(key)).filter(|name| !name.is_empty()) {
            return Ok(vec![name.to_owned()]);
        }
        if rule.names.is_empty() {
            return Err(RecipeError::Usage(format!("{} needs the setting package", rule.version_setting)));
        }
        let upstream = version.split_once(':').map_or(version, |(_, rest)| rest);
        let major = upstream.split(|character: char| !character.is_ascii_digit()).next().unwrap_or_default();
        Ok(rule.names.iter().map(|name| name.replace("MAJOR", major)).collect())
    }
}

fn extra_pins(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split_whitespace().filter_map(|pin| pin.split_once('='))
}

/// Agents supply these texts. None may become a second pin, an option or shell code.
fn check(pin: &Pin) -> Result<(), String> {
    let mut texts = [&pin.package, &pin.version].into_iter().chain(pin.platforms.keys()).chain(pin.platforms.values());
    if texts.any(|text| text.len() > MAX_PIN_TEXT) {
        return Err(format!("a package's name, version or platform has more than {MAX_PIN_TEXT} bytes"));
    }
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "._-+~/".contains(character);
    if let Some(platform) = pin.platforms.keys().find(|platform| !platform.chars().all(is_plain)) {
        return Err(format!("{platform:?} is not a platform, such as debian-12/amd64"));
    }
    PackagePin::new(vec![pin.package.clone()], pin.version.clone(), pin.platforms.clone()).map(drop)
}
