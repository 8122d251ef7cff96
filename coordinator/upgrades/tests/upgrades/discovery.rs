//! How the services that the nodes have found become clusters and commands.

use rollcall_upgrades::adopt::{Sighting, clusters_among, pack_for};

/// `NODE UNIT PACK CLUSTER GROUP`, where `-` is nothing.
fn sightings(lines: &[&str]) -> Vec<Sighting> {
    let sighting = |line: &&str| {
        let mut words = line.split(' ').map(|word| if word == "-" { "" } else { word }.to_owned());
        let [node, unit, pack, cluster, group] = std::array::from_fn(|_| words.next().unwrap_or_default());
        let package = unit.split('@').next().unwrap().to_owned();
        Sighting { node, unit, group, package, pack, cluster, problem: String::new(), ports: vec![80] }
    };
    lines.iter().map(sighting).collect()
}

fn commands(sightings: &[Sighting]) -> Vec<String> {
    let clusters = clusters_among(sightings, &["redis.default".to_owned()].into());
    clusters.into_iter().map(|cluster| cluster.adoption.map_or_else(|why| why, |words| words.join(" "))).collect()
}

#[test]
fn each_cluster_gets_its_own_group() {
    let found =
        sightings(&["a redis redis-cluster x", "b redis redis-cluster y", "c redis redis-cluster x", "d redis"]);
    let expected = [
        "redis-2 --nodes a,c --pack redis-cluster",
        "redis-3 --nodes b --pack redis-cluster",
        "redis-4 --nodes d --package redis --check 80 --unit redis",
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
fn pack_is_the_one_that_every_node_has_or_that_the_group_names() {
    let found = sightings(&["a nginx nginx", "b nginx nginx", "a mariadb galera x"]);
    assert_eq!(pack_for("web.default", &["a", "b"], &found).unwrap(), "nginx");
    assert_eq!(pack_for("galera.default", &["a"], &found).unwrap(), "galera");
    assert!(pack_for("galera.default", &["a", "b"], &found).is_err(), "b runs no member");
    assert_eq!(pack_for("db.default", &["a"], &found).unwrap_err(), "they run galera on a; nginx on a");
}
