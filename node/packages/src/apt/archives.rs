//! Tells from the Release files of apt's sources which of them have security updates.

use std::collections::BTreeMap;

use crate::error::Result;
use crate::patch::Urgency;
use crate::tool::{read, tool};

const FORMAT: &str = "$(DESCRIPTION)\t$(ORIGIN)\t$(LABEL)\t$(SUITE)\t$(CODENAME)";

/// These publish their security updates in an archive of their own, which a machine need not have.
const DISTRIBUTIONS: [&str; 3] = ["Debian", "Debian Backports", "Ubuntu"];

/// The urgency of the versions in each package list, by its description.
#[derive(Debug, Default)]
pub(super) struct Archives(BTreeMap<String, Urgency>);

impl Archives {
    pub fn read() -> Result<Self> {
        Ok(Self::parse(&read(&mut tool("apt-get", ["indextargets", "--format", FORMAT, "Created-By: Packages"]))?))
    }

    /// Reads lines of [`FORMAT`]. apt leaves the placeholder of a field that the Release file lacks.
    pub fn parse(table: &str) -> Self {
        let lists = table.lines().filter_map(|line| {
            let [description, origin, ref names @ ..] = line.split('\t').collect::<Vec<_>>()[..] else { return None };
            // A source without a Release file has only the suite by which the machine names it.
            let own_name = description.split(' ').nth(1);
            let is_security = names.iter().copied().chain(own_name).any(names_security_archive);
            Some((description, Some(origin).filter(|it| !it.is_empty() && !it.starts_with("$(")), is_security))
        });
        let lists: Vec<(&str, Option<&str>, bool)> = lists.collect();
        let keeps_security_apart =
            |origin: &str| DISTRIBUTIONS.contains(&origin) || lists.iter().any(|list| list.1 == Some(origin) && list.2);
        let urgency = |origin: Option<&str>, is_security: bool| match origin {
            _ if is_security => Urgency::Security,
            Some(origin) if keeps_security_apart(origin) => Urgency::Other,
            _ => Urgency::Unclassified,
        };
        Self(lists.iter().map(|list| (list.0.to_owned(), urgency(list.1, list.2))).collect())
    }

    pub fn has_security_archive(&self) -> bool {
        self.0.values().any(|urgency| *urgency == Urgency::Security)
    }

    /// That of a version which these lists have. Any list that says it decides.
    pub fn urgency_of(&self, descriptions: &[String]) -> Urgency {
        let is_said = |urgency: &Urgency| descriptions.iter().any(|list| self.0.get(list) == Some(urgency));
        [Urgency::Security, Urgency::Other].into_iter().find(is_said).unwrap_or(Urgency::Unclassified)
    }
}

/// Such as `Debian-Security`, `jammy-security` or `bookworm-security/main`.
fn names_security_archive(name: &str) -> bool {
    name.to_ascii_lowercase().split('/').any(|part| part.ends_with("-security"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_file_decides_and_a_source_that_does_not_say_is_unclassified() {
        let archives = Archives::parse(
            "renamed frozen/main\tDebian\tDebian-Security\tfrozen\tfrozen\n\
             ubuntu fixes/main\tUbuntu\tUbuntu\tnoble-security\tnoble\n\
             debian bookworm/main\tDebian\tDebian\tstable\tbookworm\n\
             acme stable/main\tAcme\tAcme\tstable\tstable\n\
             acme fixes/main\tAcme\tAcme-Security\tfixes\tfixes\n\
             vendor stable/main\tVendor\tVendor\tstable\tstable\n\
             flat ./\t$(ORIGIN)\t$(LABEL)\t$(SUITE)\t$(CODENAME)\n\
             flat own-security/\t$(ORIGIN)\t$(LABEL)\t$(SUITE)\t$(CODENAME)\n",
        );
        for (lists, urgency) in [
            ("renamed frozen/main", Urgency::Security),
            ("ubuntu fixes/main", Urgency::Security),
            ("flat own-security/", Urgency::Security),
            ("debian bookworm/main,renamed frozen/main", Urgency::Security),
            ("debian bookworm/main,flat ./", Urgency::Other),
            ("acme stable/main", Urgency::Other),
            ("vendor stable/main", Urgency::Unclassified),
            ("flat ./", Urgency::Unclassified),
            ("vanished", Urgency::Unclassified),
        ] {
            assert_eq!(archives.urgency_of(&Vec::from_iter(lists.split(',').map(str::to_owned))), urgency, "{lists}");
        }
    }
}
