//! Locks and reboots keep the budget as updates do. The tests steer the hooks through files, and judge their trace.

mod budgets;
mod commands;
mod neighbours;
mod placement;
mod repairs;

use std::collections::BTreeSet;
use std::fs;

use crate::site::Site;

/// Adds a release. Each hook runs the script that [`set_hook`] has set for it.
fn release(site: &Site, service: &str, version: u32, manifest: &str, other_hooks: &[(&str, &str)]) {
    let bodies = ["health-check", "ready-to-update", "drain", "undrain"].map(|hook| {
        let script = format!("$SITE/$ROLLCALL_NODE-{service}-{hook}");
        let trace = format!("echo $ROLLCALL_NODE {service} passed-{hook} >> $SITE/trace");
        (hook, format!("[ ! -e {script} ] || . {script}\n{trace}"))
    });
    let hooks: Vec<(&str, &str)> = bodies.iter().map(|(hook, body)| (*hook, body.as_str())).collect();
    site.release(service, version, manifest, &[&hooks, other_hooks].concat());
}

fn set_hook(site: &Site, node: usize, service: &str, hook: &str, script: &str) {
    fs::write(site.path("next-hook"), script).unwrap();
    fs::rename(site.path("next-hook"), site.path(&format!("node-{node}-{service}-{hook}"))).unwrap();
}

/// Nodes that run release 1 of each service.
fn nodes(count: usize, services: &[&str]) -> Site {
    site_of(count, services, Site::add_node)
}

/// Like [`nodes`], on machines that can reboot.
fn machines(count: usize, services: &[&str]) -> Site {
    site_of(count, services, |site, services| site.add_machine(services, ""))
}

fn site_of(count: usize, services: &[&str], add: impl Fn(&mut Site, &[&str])) -> Site {
    let mut site = Site::new();
    (0..count).for_each(|_| add(&mut site, services));
    for service in services {
        release(&site, service, 1, "", &[]);
        site.group(service, "");
        site.roll(service, 1);
    }
    site.touch("trace");
    site
}

/// The nodes on which the service was drained, after each change.
fn drained_over_time(site: &Site, service: &str) -> Vec<BTreeSet<String>> {
    let (mut drained, mut moments) = (BTreeSet::new(), Vec::new());
    for line in site.trace("drain") {
        match line.split(' ').collect::<Vec<_>>()[..] {
            [node, of, "drain", ..] if of == service => drained.insert(node.to_owned()),
            [node, of, "passed-undrain"] if of == service => drained.remove(node),
            _ => continue,
        };
        moments.push(drained.clone());
    }
    moments
}

/// Asserts that at most one member was drained at a time, and that none is drained now.
#[track_caller]
fn assert_drained_in_turns(site: &Site, service: &str) {
    let (moments, trace) = (drained_over_time(site, service), site.trace("drain"));
    assert!(moments.iter().all(|drained| drained.len() <= 1), "{service} is drained on {moments:?}: {trace:#?}");
    assert!(moments.last().is_none_or(BTreeSet::is_empty), "{service} stays drained: {trace:#?}");
}
