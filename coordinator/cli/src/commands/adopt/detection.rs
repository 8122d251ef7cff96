//! Asks the nodes which pack their service needs.

use rollcall_planning::Inspected;
use rollcall_proto::v1;
use rollcall_release::recipes::Pack;
use rollcall_upgrades::NodeTexts;
use rollcall_upgrades::adopt::{Sighting, pack_for};

use super::AdoptArgs;
use super::search::Found;
use crate::input::failure::Failure;
use crate::remote::app::App;

pub(super) const ADVICE: &str = "name the service with --pack, or its apt or dnf package with --package";

async fn ask(args: &AdoptArgs, request: &v1::AssignRequest, app: &App) -> Result<Vec<Inspected>, Failure> {
    args.selector.inspect(request, v1::InventoryQuery { discover: true, ..v1::InventoryQuery::default() }, app).await
}

/// The pack for a new group whose command names neither a pack nor a package.
pub(super) async fn choose_pack(args: &AdoptArgs, request: &v1::AssignRequest, app: &App) -> Result<Pack, Failure> {
    let answers = ask(args, request, app).await?;
    let unknown: NodeTexts = answers.iter().filter_map(|it| Some((it.name.as_str(), it.sightings().err()?))).collect();
    if !unknown.is_empty() {
        return Err(Failure::Usage(format!("{ADVICE}, because these nodes can't tell what they run{unknown}")));
    }
    let is_meant = |it: &Sighting| {
        let unit = args.unit.as_ref().map(|unit| unit.trim().trim_end_matches(".service"));
        unit.is_none_or(|unit| unit.contains(['*', '?', '[']) || it.unit.trim_end_matches(".service") == unit)
    };
    let sightings: Vec<_> = answers.iter().flat_map(|it| it.sightings().unwrap_or_default()).filter(is_meant).collect();
    if args.unit.is_some() && sightings.iter().all(|it| it.pack.is_empty()) {
        return Ok(Pack::generic());
    }
    let nodes: Vec<&str> = answers.iter().map(|node| node.name.as_str()).collect();
    let name =
        pack_for(args.group.as_str(), &nodes, &sightings).map_err(|why| Failure::Usage(format!("{ADVICE}: {why}")))?;
    args.consent.show(&format!("These nodes run a service of the pack {name}."), app)?;
    Pack::find(&name).map_err(Failure::Failed)
}

/// Warns if the generic pack gets a service that has a pack of its own. A node that can't tell adds nothing.
pub(super) async fn warn_of_better_pack(args: &AdoptArgs, request: &v1::AssignRequest, found: &[Found], app: &App) {
    let holds_data = |pack: &Pack| pack.adoption_rules().holds_data;
    let units: Vec<_> = found.iter().filter_map(|it| Some((&it.node.name, &it.finding.as_ref()?.unit))).collect();
    let answers = ask(args, request, app).await.unwrap_or_default();
    let sightings = answers.iter().flat_map(|node| node.sightings().unwrap_or_default());
    let adopted = sightings.filter(|it| units.contains(&(&it.node, &it.unit)));
    let warning = |it: Sighting| {
        let pack = Pack::find(&it.pack).ok().filter(holds_data)?;
        let (verb, name) = (if it.problem.is_empty() { "needs" } else { "may need" }, &pack.name);
        let text = format!(
            "{} {verb} the pack for {}, because a restart without its hooks can lose data or the quorum; use --pack {name}",
            it.unit,
            pack.service()
        );
        Some((it.node, text))
    };
    let warnings: Vec<(String, String)> = adopted.filter_map(warning).collect();
    crate::flows::guided::warn_of(warnings.iter().map(|(node, text)| (node.as_str(), text.clone())), app);
}
