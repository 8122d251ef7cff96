//! Describes the nodes of several platforms with one release.

use std::collections::BTreeMap;

use super::Adoptee;
use crate::{Pin, Pins};

/// The pins that describe every node, if their versions differ only between platforms.
///
/// A rollout has one target. A group can thus return from its first upgrade only if its members began with one release.
#[must_use]
pub fn pins_across_platforms(nodes: &[Adoptee<'_>]) -> Option<Pins> {
    let first = nodes.first()?.finding.pins.as_ref()?;
    let mut by_platform = BTreeMap::new();
    for node in nodes {
        let (platform, pins) = (&node.inventory.platform, node.finding.pins.as_ref()?);
        let has_same_packages = pins.all().map(|pin| &pin.package).eq(first.all().map(|pin| &pin.package));
        let is_like_platform = by_platform.entry(platform).or_insert(node).finding.pins.as_ref() == Some(pins);
        if !has_same_packages || !is_like_platform {
            return None;
        }
    }
    let merge = |pin: &Pin| merged(&pin.package, by_platform.values().copied());
    Some(Pins { own: merge(&first.own)?, extra: first.extra.iter().map(merge).collect::<Option<_>>()? })
}

/// As in an upgrade, the highest version stands for the pin.
fn merged<'a>(package: &str, nodes: impl Iterator<Item = &'a Adoptee<'a>>) -> Option<Pin> {
    let installed = nodes.map(|node| Some((&node.inventory.platform, node.inventory.package(package)?)));
    let installed: Vec<_> = installed.collect::<Option<_>>()?;
    let highest = installed.iter().map(|(_, package)| package).max_by(|left, right| {
        left.manager.compare(&left.with_epoch(&left.version), &right.with_epoch(&right.version))
    })?;
    let mut pin = Pin::new(package, &highest.version);
    if installed.iter().any(|(_, package)| package.version != pin.version) {
        pin.platforms = installed.iter().map(|(platform, it)| ((*platform).clone(), it.version.clone())).collect();
    }
    Some(pin)
}
