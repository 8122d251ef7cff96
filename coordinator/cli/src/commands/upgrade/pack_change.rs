//! What a group needs for another built-in pack: the pack's name, its user, and a release that agents can swap.

use rollcall_ident::{GroupName, StableSort as _};
use rollcall_planning::upgrade::Subject;
use rollcall_planning::{Cluster as _, PackRelease};
use rollcall_proto::v1;
use rollcall_release::recipes::{Pack, Recipe};
use rollcall_upgrades::NodeTexts;
use rollcall_upgrades::adopt::{Adoptee, Finding, Proposed, pack_for};

use crate::commands::adopt::USER_SETTING;
use crate::commands::pack::parse_pack;
use crate::input::failure::Failure;
use crate::remote::app::App;

/// The value of `--pack`.
#[derive(Debug, Clone)]
pub(super) enum PackChoice {
    Detected,
    Named(Pack),
}

impl PackChoice {
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.trim().eq_ignore_ascii_case("auto") { Ok(Self::Detected) } else { parse_pack(text).map(Self::Named) }
    }

    pub async fn resolve(&self, group: &GroupName, app: &App) -> Result<Pack, Failure> {
        match self {
            Self::Named(pack) => Ok(pack.clone()),
            Self::Detected => detect(group, app).await,
        }
    }
}

/// The pack that all members which answer have.
async fn detect(group: &GroupName, app: &App) -> Result<Pack, Failure> {
    let query = v1::InventoryQuery { group: group.to_string(), discover: true, ..v1::InventoryQuery::default() };
    let answers = app.inspect(query).await?;
    let mut nodes = Vec::new();
    let mut sightings = Vec::new();
    let mut silent = NodeTexts::default();
    for answer in &answers {
        match answer.sightings() {
            Ok(found) => {
                nodes.push(answer.name.as_str());
                sightings.extend(found.into_iter().filter(|sighting| sighting.group == group.as_str()));
            }
            Err(why) => silent.add(&answer.name, why),
        }
    }
    app.warn_of(&silent);
    let name =
        if nodes.is_empty() { Err("none answers".to_owned()) } else { pack_for(group.as_str(), &nodes, &sightings) };
    name.and_then(|name| Pack::find(&name)).map_err(|why| {
        Failure::Failed(format!("can't choose a pack for the members of {group}: {why}; name it with --pack"))
    })
}

/// Makes the hooks run as the units' user, if the pack names a user.
pub(super) async fn choose_user(subject: &Subject, recipe: &mut Recipe, app: &App) -> Result<(), Failure> {
    let Some(usual) = recipe.values().remove(USER_SETTING) else { return Ok(()) };
    let group = subject.name.as_str();
    let adoptions = subject.group.assignment.iter().flat_map(|assignment| &assignment.adopted);
    let mut units: Vec<String> = adoptions.map(|adoption| adoption.unit.clone()).collect();
    units.stable_sort();
    units.dedup();
    let query =
        v1::InventoryQuery { group: group.to_owned(), units, user: usual.clone(), ..v1::InventoryQuery::default() };
    let answers = app.inspect(query).await?;
    let members = answers.iter().filter_map(|answer| {
        let inventory = answer.answer().ok()?;
        let unit = inventory.units.iter().find(|unit| unit.group.as_deref() == Some(group))?.name.clone();
        Some((answer.name.as_str(), inventory, Finding { pins: None, unit }))
    });
    let members: Vec<_> = members.collect();
    let adoptees: Vec<_> =
        members.iter().map(|(name, inventory, finding)| Adoptee { name, inventory, finding }).collect();
    let chosen = Proposed::Default(&usual).choose(group, &adoptees)?;
    Ok(recipe.set(&[(USER_SETTING.to_owned(), chosen.to_owned())].into())?)
}

/// Why some agent would restart its service to get from `release` to `wanted`.
pub(super) fn obstacle(release: &PackRelease, wanted: &Recipe) -> Result<Option<String>, Failure> {
    let present = &release.recipe;
    if !present.has_manifest_pins() && !release.ident.is_unpackaged() {
        return Ok(Some("its release has the old form".to_owned()));
    }
    if present.settings.manifest_pins()? != wanted.settings.manifest_pins()? {
        return Ok(Some(format!("the pack {} pins other packages", wanted.pack().name)));
    }
    Ok(None)
}

/// The old hooks may not guard the service, so they never restart it for a change of the pack.
pub(super) fn refusal(subject: &Subject, pack: &str, why: &str) -> Failure {
    let name = &subject.name;
    let advice = if subject.group.target.is_empty() {
        format!("run `rollcall adopt {name} --pack {pack}`, which restarts nothing either")
    } else {
        "remove that cause, or release the group's nodes, delete it and adopt them again".to_owned()
    };
    Failure::Failed(format!("{name} can't swap to the pack {pack}, because {why}; {advice}"))
}
