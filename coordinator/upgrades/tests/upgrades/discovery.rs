//! How the services that the nodes have found become clusters and commands.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use rollcall_upgrades::adopt::{ExistingGroup, Sighting, clusters_among, pack_for};

/// `NODE UNIT PACK CLUSTER GROUP`, where `-` is nothing. The cluster of a proxy is a list of sites.
fn sightings(lines: &[&str]) -> Vec<Sighting> {
    let sighting = |line: &&str| {
        let mut words = line.split(' ').map(|word| if word == "-" { "" } else { word }.to_owned());
        let [node, unit, pack, mut cluster, group] = std::array::from_fn(|_| words.next().unwrap_or_default());
        let package = unit.split('@').next().unwrap().to_owned();
        let sites = if pack == "nginx" { std::mem::take(&mut cluster) } else { String::new() };
        let links = sites.split_terminator(',').map(str::to_owned).collect();
        Sighting { node, unit, group, package, pack, cluster, links, ports: vec![80], ..Sighting::default() }
    };
    lines.iter().map(sighting).collect()
}

fn group(name: &str, pack: &str, unit: &str) -> ExistingGroup {
    ExistingGroup {
        name: name.to_owned(),
        pack: Some(pack.to_owned()),
        units: [unit.to_owned()].into(),
        member_count: 1,
    }
}

/// `silent` are the groups without a sighting. The advice of a refusal is cut off.
fn commands_beside(silent: &[ExistingGroup], sightings: &[Sighting]) -> Vec<String> {
    let adopted = sightings.iter().filter(|member| !member.group.is_empty());
    let groups: Vec<_> = adopted.map(|member| group(&member.group, &member.pack, &member.unit)).collect();
    let clusters = clusters_among(sightings, &[&groups, silent].concat());
    let texts = clusters
        .into_iter()
        .map(|cluster| cluster.adoption.map_or_else(|why| why.to_string(), |words| words.join(" ")));
    texts.map(|text| text.split(';').next().unwrap().to_owned()).collect()
}

fn commands(sightings: &[Sighting]) -> Vec<String> {
    commands_beside(&[group("redis.default", "generic", "other")], sightings)
}

#[test]
fn each_cluster_gets_its_own_group() {
    let found =
        sightings(&["a redis redis-cluster x", "b redis redis-cluster y", "c redis redis-cluster x", "d redis"]);
    let expected = [
        "redis-2 --nodes a,c --pack redis-cluster",
        "redis-3 --nodes b --pack redis-cluster",
        "redis-4 --nodes d --package redis --set listen_port=80 --unit redis",
    ];
    assert_eq!(commands(&found), expected);
}

#[test]
fn new_member_joins_the_group_of_its_cluster() {
    let found = sightings(&["a etcd etcd x etcd.main", "b etcd etcd x", "c nginx nginx - web.default"]);
    assert_eq!(commands(&found), ["etcd.main --nodes b"]);

    let mut found = sightings(&["a etcd etcd - etcd.main", "b etcd etcd x"]);
    found[0].problem = "no answer".to_owned();
    assert_eq!(commands(&found), ["it may belong to etcd.main, whose member a can't tell: no answer"]);
}

#[test]
fn unknown_cluster_and_two_members_on_a_machine_get_no_command() {
    let mut found = sightings(&["a redis@1 redis-cluster x", "a redis@2 redis-cluster x", "b etcd etcd"]);
    found[2].problem = "no password".to_owned();
    let [etcd, redis] = &commands(&found)[..] else { panic!("two clusters") };
    assert!(etcd.ends_with("can't tell its cluster: no password"), "{etcd}");
    assert!(redis.contains("several of its members"), "{redis}");
    assert!(pack_for("db.default", &["b"], &found[2..]).unwrap_err().contains("can't tell on b"));
}

#[test]
fn instance_of_a_template_gets_a_group_only_with_a_partner_or_a_pack() {
    let found = sightings(&["a mon@a", "b mon@b", "a web@main", "b web@main", "a etcd@a etcd x"]);
    let left = "it is an instance of a template without a pack, so its partners are unknown";
    let pair = "web --nodes a,b --package web --set listen_port=80 --unit web@main";
    assert_eq!(commands(&found), ["etcd --nodes a --pack etcd", left, left, pair]);
}

#[test]
fn cluster_with_a_member_beside_pacemaker_gets_no_group() {
    let mut found = sightings(&["a redis redis x", "b redis redis x"]);
    found[1].is_left_to_pacemaker = true;
    assert_eq!(commands(&found), ["it is disabled on a machine with Pacemaker, which may start and stop it"]);
}

#[test]
fn pack_is_the_one_that_every_node_has_or_that_the_group_names() {
    let found = sightings(&["a nginx nginx", "b nginx nginx", "a mariadb galera x"]);
    assert_eq!(pack_for("web.default", &["a", "b"], &found).unwrap(), "nginx");
    assert_eq!(pack_for("galera.default", &["a"], &found).unwrap(), "galera");
    assert!(pack_for("galera.default", &["a", "b"], &found).is_err(), "b runs no member");
    assert_eq!(pack_for("db.default", &["a"], &found).unwrap_err(), "they run galera on a; nginx on a");
}

#[test]
fn plain_redis_beside_another_service_is_chosen_only_by_name() {
    let found = sightings(&["a postgresql postgresql x", "a redis redis y"]);
    assert_eq!(pack_for("db.default", &["a"], &found).unwrap(), "postgresql");
    assert_eq!(pack_for("redis.default", &["a"], &found).unwrap(), "redis");
}

#[test]
fn proxies_are_apart_only_if_both_name_sites_and_share_none() {
    let named = ["a nginx nginx shop", "b nginx nginx staging", "c nginx nginx blog", "d nginx nginx shop,blog"];
    assert_eq!(commands(&sightings(&named)), ["nginx --nodes a,c,d --pack nginx", "nginx-2 --nodes b --pack nginx"]);
    assert_eq!(
        commands(&sightings(&[&named[..], &["e nginx nginx"]].concat())),
        ["nginx --nodes a,b,c,d,e --pack nginx"]
    );
}

#[test]
fn later_proxy_joins_its_partner_and_merges_no_groups() {
    let adopted = ["a nginx nginx shop web.prod", "b nginx nginx staging web.test"];
    let later = |line| commands(&sightings(&[&adopted[..], &[line]].concat()));
    assert_eq!(later("c nginx nginx shop,blog"), ["web.prod --nodes c"]);
    assert_eq!(later("c nginx nginx blog"), ["nginx --nodes c --pack nginx"]);
    assert_eq!(later("c nginx nginx shop,staging"), ["it may belong to web.prod or web.test"]);
    assert_eq!(later("c nginx nginx"), ["it may belong to web.prod or web.test"]);
    assert_eq!(commands(&sightings(&["a nginx nginx - web.prod", "b nginx nginx shop"])), ["web.prod --nodes b"]);
}

#[test]
fn service_gets_no_group_of_its_own_while_a_possible_partner_is_down() {
    let found = sightings(&["b nginx nginx shop", "b redis redis x"]);
    let silent = [group("web.prod", "nginx", "nginx"), group("shards.prod", "redis-cluster", "redis")];
    let expected =
        ["it may belong to web.prod, of which a member is down or does not tell", "redis --nodes b --pack redis"];
    assert_eq!(commands_beside(&silent, &found), expected);
}

#[test]
fn proxy_waits_for_every_member_that_may_share_its_site() {
    let found = sightings(&["a nginx nginx staging web.all", "c nginx nginx shop"]);
    let of_two = ExistingGroup { member_count: 2, ..group("web.all", "nginx", "nginx") };
    assert_eq!(
        commands_beside(&[of_two], &found),
        ["it may belong to web.all, of which a member is down or does not tell"]
    );
}

#[test]
fn proxy_is_not_adopted_alone_while_another_cannot_name_its_sites() {
    let mut found = sightings(&["a nginx nginx shop", "b nginx nginx"]);
    found[1].problem = "no config".to_owned();
    assert_eq!(commands(&found)[0], "b can't tell, and may be its partner");
}

#[test]
fn later_unit_without_a_pack_joins_the_generic_group_of_its_name() {
    let found = sightings(&["b kafka"]);
    assert_eq!(commands_beside(&[group("bus.prod", "generic", "kafka")], &found), ["bus.prod --nodes b --unit kafka"]);
    assert_eq!(commands_beside(&[group("bus.prod", "./kafka", "kafka")], &found), ["it may belong to bus.prod"]);
}

#[test]
fn daemons_listed_units_and_started_proxies_get_no_group() {
    let mut found = sightings(&[
        "a keepalived keepalived x",
        "a nginx nginx",
        "b nginx nginx shop",
        "a bird",
        "a postfix",
        "c keepalived keepalived x",
        "d keepalived keepalived y",
    ]);
    found[0].started_units = vec!["nginx".to_owned()];
    found[1].needed_units = vec!["uwsgi".to_owned(), "docker".to_owned()];
    found[2].needed_units = vec!["php-fpm".to_owned()];
    found[3].is_only_listed = true;
    let expected = [
        "keepalived --nodes a,c --pack keepalived --needs nginx --needs uwsgi",
        "no standby was found",
        "nginx --nodes b --pack nginx --needs php-fpm",
        "a patch only lists it, but an upgrade would restart it",
        "it is a usual daemon of every machine",
        "keepalived starts and stops it",
    ];
    assert_eq!(commands(&found), expected);
}

#[test]
fn port_that_the_kernel_may_have_chosen_becomes_no_check() {
    let mut found = sightings(&["a worker"]);
    found[0].ports = vec![41234];
    assert_eq!(commands(&found), ["worker --nodes a --package worker --unit worker"]);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn no_site_ends_up_in_two_groups_in_any_order_of_arrival(
        proxies in prop::collection::vec((prop::collection::vec("[a-h]", 0..3), 0..3_u8), 1..8),
    ) {
        let mut found = Vec::new();
        for day in 0..3 {
            let arrivals = proxies.iter().enumerate().filter(|(_, (_, arrival))| *arrival == day);
            found.extend(arrivals.flat_map(|(node, (sites, _))| sightings(&[&format!("{node} nginx nginx {}", sites.join(","))])));
            for cluster in clusters_among(&found, &[]) {
                let Ok(arguments) = cluster.adoption else { continue };
                for proxy in found.iter_mut().filter(|proxy| arguments[2].split(',').any(|node| node == proxy.node)) {
                    prop_assert!(proxy.group.is_empty(), "{proxy:?} changes its group");
                    proxy.group = format!("{}.default", arguments[0].trim_end_matches(".default"));
                }
            }
        }
        let mut group_of_site = std::collections::BTreeMap::new();
        for proxy in found.iter().filter(|proxy| !proxy.group.is_empty()) {
            for site in &proxy.links {
                prop_assert_eq!(*group_of_site.entry(site).or_insert(&proxy.group), &proxy.group);
            }
        }
    }
}

#[test]
fn unit_without_a_package_is_proposed_if_it_is_enabled() {
    let command = |is_enabled| {
        let unpackaged = |sighting| Sighting { package: String::new(), is_enabled, ..sighting };
        commands(&Vec::from_iter(sightings(&["a vault", "b vault"]).into_iter().map(unpackaged))).remove(0)
    };
    assert_eq!(command(true), "vault --nodes a,b --set listen_port=80 --unit vault");
    assert_eq!(command(false), "no package has its unit, which is not known to be enabled");
}
