//! Finds out what the members of a group have installed and are offered.

use rollcall_ident::ReleaseIdent;
use rollcall_proto::v1;
use serde::Serialize;

use super::choice::{is_named, named, newest_common};
use crate::app::App;
use crate::commands::pack::{PackRelease, Pins};
use crate::failure::Failure;
use crate::guided::{Inspected, inspect, package_version, refuse_problems};
use crate::output::{Page, Tone, cell, table};
use crate::view::{GroupView, OutMemberView};

/// The chosen versions, and what they were chosen from.
pub struct Versions {
    pub pins: Pins,
    /// The chosen version, as the peers compare it.
    pub package_version: Option<v1::PackageVersion>,
    pub members: Vec<MemberVersions>,
}

/// One member's versions of the service's package.
#[derive(Debug, Clone, Serialize)]
pub struct MemberVersions {
    node_name: String,
    installed: String,
    /// The versions that it could be upgraded to, newest first.
    offered: Vec<String>,
}

impl Versions {
    /// Refreshes the members' package lists, and chooses `wanted` or else the newest version of each package.
    pub async fn choose(
        (group, out): (&GroupView, &[OutMemberView]),
        base: &PackRelease,
        wanted: Option<&str>,
        stored: &[ReleaseIdent],
        app: &App,
    ) -> Result<Self, Failure> {
        let rules = base.pack.adoption_rules();
        let own = rules.package_setting.as_deref().and_then(|key| base.setting(key));
        let extra: Vec<String> = base.extra_pins().into_iter().map(|(name, _)| name).collect();
        let packages = [own.map_or(rules.packages, |name| vec![name.to_owned()]), extra.clone()].concat();
        let nodes = ask_members(group, out, packages, wanted.is_some(), app).await?;
        let first =
            nodes.iter().flat_map(|node| &node.inventory.packages).map(|it| &it.name).find(|it| !extra.contains(it));
        let package = own.or(first.map(String::as_str)).unwrap_or("the service's package").to_owned();
        let installed = installed_on(&nodes, &package)?;
        let members = nodes.iter().zip(&installed).map(|(node, package)| MemberVersions {
            node_name: node.name.clone(),
            installed: package.version.clone(),
            offered: package.offered.clone(),
        });
        let newest = |name: &str| {
            let found = installed_on(&nodes, name)?;
            newest_common(&found).cloned().ok_or_else(|| no_common(&format!("no version of {name}"), &nodes, &found))
        };
        let (version, extra) = match wanted.map(|wanted| (wanted, named(&installed, wanted))) {
            None => (
                newest(&package)?,
                extra.into_iter().map(|name| Ok((name.clone(), newest(&name)?))).collect::<Result<_, Failure>>()?,
            ),
            Some((_, Some(version))) => (version.clone(), extra_for(version, base, &nodes)),
            // Repositories drop old versions, but each node keeps the one that it ran before.
            Some((wanted, None)) => match stored
                .iter()
                .rev()
                .find(|release| is_named(release.version(), wanted.rsplit(':').next().unwrap_or(wanted)))
            {
                Some(release) => {
                    let earlier = PackRelease::download(release, app).await?;
                    (earlier.setting("version").unwrap_or(release.version()).to_owned(), earlier.extra_pins())
                }
                None => return Err(no_common(&format!("no version {wanted} of {package}"), &nodes, &installed)),
            },
        };
        let package_version = package_version(&installed, &version);
        Ok(Self { members: members.collect(), package_version, pins: Pins { package, version, extra } })
    }

    pub fn to_table(&self, page: &Page) -> String {
        let rows = self.members.iter().map(|member| {
            let newest = member.offered.first().map_or("", String::as_str);
            [
                cell(&member.node_name, Tone::Plain),
                cell(&member.installed, Tone::Plain),
                cell(if newest.is_empty() { "-" } else { newest }, Tone::Plain),
            ]
        });
        table(page, ["NODE", "INSTALLED", "OFFERED"], &["OFFERED"], rows)
    }
}

/// With `--to`, a further package that had the service's version keeps having it. The others stay as they are.
fn extra_for(version: &str, base: &PackRelease, nodes: &[Inspected]) -> Vec<(String, String)> {
    let moved = |(name, pinned): (String, String)| {
        let is_in_step = base.setting("version") == Some(pinned.as_str());
        let found = installed_on(nodes, &name).ok().filter(|_| is_in_step);
        let version = found.and_then(|found| named(&found, version).cloned()).unwrap_or(pinned);
        (name, version)
    };
    base.extra_pins().into_iter().map(moved).collect()
}

/// Members that are away are left out if the version is given, or if the rollout would skip them. So are members that
/// are out, if they are unavailable or can't answer.
async fn ask_members(
    group: &GroupView,
    out: &[OutMemberView],
    packages: Vec<String>,
    has_version: bool,
    app: &App,
) -> Result<Vec<Inspected>, Failure> {
    let ask = async |refresh| {
        let query =
            v1::InventoryQuery { group: group.name.clone(), packages: packages.clone(), refresh, ..Default::default() };
        inspect(v1::InspectRequest { query: Some(query), ..v1::InspectRequest::default() }, app).await
    };
    let mut nodes = ask(true).await?;
    let may_be_away = has_version || group.policy.offline_policy.as_deref() == Some("skip");
    let is_away = |node: &Inspected| group.members.iter().any(|it| it.node_id == node.id && it.presence != "present");
    let is_out = |node: &Inspected| {
        out.iter().any(|it| it.node_name == node.name && (it.discounted || node.problem().is_some()))
    };
    // The way back must work while the repositories are down.
    if let Some(problem) =
        nodes.iter().filter(|node| has_version && !is_away(node) && !is_out(node)).find_map(Inspected::problem)
    {
        app.output.note(&format!("warning: {problem}; using the package lists as they are"));
        nodes = ask(false).await?;
    }
    if !nodes.iter().all(is_out) {
        for node in nodes.extract_if(.., |node| is_out(node)) {
            app.output.note(&format!("{} is out, so its versions do not count", node.name));
        }
    }
    if may_be_away && !nodes.iter().all(|node| node.problem().is_some()) {
        for node in nodes.extract_if(.., |node| node.problem().is_some() && is_away(node)) {
            app.output.note(&format!("warning: {} is away, so its versions are unknown", node.name));
        }
    }
    let problems = nodes.iter().filter_map(|node| Some((node.name.as_str(), node.problem()?)));
    refuse_problems(&format!("can't tell which versions these members of {} are offered", group.name), problems)?;
    Ok(nodes)
}

fn installed_on<'a>(nodes: &'a [Inspected], name: &str) -> Result<Vec<&'a v1::InstalledPackage>, Failure> {
    let lacking = nodes.iter().filter(|node| node.package(name).is_none());
    refuse_problems(
        "a package is missing",
        lacking.map(|node| (node.name.as_str(), format!("{name} is not installed"))),
    )?;
    Ok(nodes.iter().filter_map(|node| node.package(name)).collect())
}

fn no_common(what: &str, nodes: &[Inspected], packages: &[&v1::InstalledPackage]) -> Failure {
    let lines = nodes.iter().zip(packages).map(|(node, package)| {
        let offered = if package.offered.is_empty() { "nothing newer".to_owned() } else { package.offered.join(", ") };
        (node.name.as_str(), format!("has {}, and is offered {offered}", package.version))
    });
    let heading = format!("{what} is offered to all members; check their repositories and pins");
    refuse_problems(&heading, lines).err().unwrap_or(Failure::Failed(heading))
}
