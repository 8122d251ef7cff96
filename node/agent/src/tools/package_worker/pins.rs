//! The system packages that a release pins.

use rollcall_packages::{Wanted, platform};
use rollcall_proto::v1;
use rollcall_release::PackagePin;

use crate::tools::releases::Release;

fn wanted(pin: &PackagePin) -> Wanted {
    Wanted { names: pin.names().to_vec(), version: pin.version_on(&platform()).to_owned() }
}

/// Checks the pins of a query.
///
/// # Errors
/// Names a text that is no name or version.
pub fn wanted_by_wire(pins: &[v1::PackagePin]) -> Result<Vec<Wanted>, String> {
    let checked = |pin: &v1::PackagePin| {
        PackagePin::new(pin.names.clone(), pin.version.clone(), pin.platforms.clone().into_iter().collect())
    };
    pins.iter().map(|pin| checked(pin).map(|pin| wanted(&pin))).collect()
}

/// The pins in the manifest, or else those of a pack that installs packages in its own hooks.
pub(crate) fn pins_of(release: &Release) -> Vec<Wanted> {
    if !release.manifest.packages.is_empty() {
        return release.manifest.packages.iter().map(wanted).collect();
    }
    let has_package_code = release.path.join("common/packages.sh").exists();
    let settings = std::fs::read_to_string(release.path.join("settings.sh")).ok().filter(|_| has_package_code);
    pins_in_settings(&settings.unwrap_or_default()).iter().map(wanted).collect()
}

/// Reads the assignments that `adopt` and `upgrade` write. Gives none if the pack's hooks would choose the package's name.
fn pins_in_settings(settings: &str) -> Vec<PackagePin> {
    let value = |key: &str| {
        let quoted = settings.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix("='"))?;
        quoted.strip_suffix('\'')
    };
    // In the pack for Patroni, `package` names PostgreSQL's.
    let own = if value("postgresql_version").is_some() { Some("patroni") } else { value("package") };
    let extra = value("extra_packages").unwrap_or_default().split_whitespace().map(|pin| pin.split_once('='));
    let pin =
        |(name, version): (&str, &str)| PackagePin::new(vec![name.into()], version.into(), Default::default()).ok();
    let pins = std::iter::once(own.zip(value("version"))).chain(extra).map(|written| written.and_then(pin));
    pins.collect::<Option<_>>().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_pack_has_its_pins_in_its_settings() {
        let pins = |settings: &str| {
            let pins = pins_in_settings(settings);
            pins.iter().map(|pin| format!("{}={}", pin.names()[0], pin.version())).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(
            pins("version='5:7.0-1'\npackage='redis-server'\nextra_packages='a=1 b=2'\n"),
            "redis-server=5:7.0-1 a=1 b=2"
        );
        assert_eq!(pins("version='3.0-1'\npostgresql_version=''\npackage=''\n"), "patroni=3.0-1");
        assert_eq!(pins("version='7.0-1'\npackage=''\nextra_packages='a=1'\n"), "");
        assert_eq!(pins("version=$(cat file)\npackage='a'\n"), "");
    }
}
