//! What a rollout changes, and its next waves.

use std::collections::BTreeSet;

use rollcall_ident::Digest;
use rollcall_rollout::{
    Archive, ArchiveFormat, Command, GroupPatch, PlannedRound, StoreCommand, StoredFile, changes, waves_ahead,
};

use crate::golden::{replay_with, run, scripts};
use crate::script::patch;
use crate::support::{World, release};

fn perform(world: &mut World, script: &str) {
    for line in script.split("; ") {
        let output = run(world, line);
        assert!(!output.contains("refused"), "{line}: {output}");
    }
}

/// Four members that run release 1, under this policy.
fn running(policy: &str) -> World {
    let mut world = World::new();
    perform(&mut world, &format!("group min_healthy_time=0s; join a b c d; start 1; run-quietly; group {policy}"));
    world
}

fn changes_in(world: &World) -> Vec<String> {
    let notes = changes(&world.state, world.state.latest_rollout(&world.group).unwrap());
    notes.iter().map(|note| format!("{} [{}] {}", note.kind, note.nodes, note.text)).collect()
}

fn waves_of(world: &World) -> Vec<PlannedRound> {
    world.state.latest_rollout(&world.group).map(|rollout| waves_ahead(&world.state, rollout)).unwrap_or_default()
}

/// Such as `a | promote b c`.
fn waves_in_words(world: &World) -> String {
    let words = |wave: &PlannedRound| {
        let names = wave.steps.iter().map(|step| step.node.as_str());
        wave.awaits_promotion.then_some("promote").into_iter().chain(names).collect::<Vec<_>>().join(" ")
    };
    waves_of(world).iter().map(words).collect::<Vec<_>>().join(" | ")
}

fn configure(world: &mut World, text: &str) {
    let config = Some(Some(text.to_owned()));
    world.declare(GroupPatch { config, ..patch(&world.group, &[]) }).outcome.unwrap();
}

fn store(world: &mut World, version: u8, settings: &[(&str, &str)]) {
    let digest = Digest([version; 32]);
    let archive =
        Archive { file: StoredFile { digest, size_bytes: 1 }, format: ArchiveFormat::TarZst, contents: digest };
    let settings = settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    let record = StoreCommand::RecordWithSettings { release: release(&version.to_string()), archive, settings };
    world.propose(Command::Store(record.into())).outcome.unwrap();
}

#[test]
fn changed_config_names_its_keys_and_no_value() {
    let mut world = running("max_parallel=1");
    configure(&mut world, "port = 1\nold = 2\n[db]\nurl = 'first'\nsize = 3\n");
    perform(&mut world, "run-quietly");
    configure(&mut world, "port = 1\ntoken = 'secret'\n[db]\nurl = 'second'\nsize = 3\n");
    assert_eq!(changes_in(&world), ["config [] db.url (changed), old (removed), token (new)"]);
}

#[test]
fn public_settings_show_their_values_and_the_others_their_keys() {
    let mut world = running("max_parallel=1");
    store(&mut world, 2, &[("port", "80"), ("unit", "web"), ("drain_command", ""), ("check_url", "http://a/")]);
    store(&mut world, 3, &[("port", "81"), ("unit", "web"), ("drain_command", ""), ("check_url", ""), ("options", "")]);
    perform(&mut world, "start 2");
    assert_eq!(changes_in(&world)[1], "settings [] unknown, because only one of the releases lists them");
    perform(&mut world, "run-quietly; start 3");
    let settings = r#"port: "80" → "81", check_url (changed), drain_command (not public, may differ), options (new)"#;
    assert_eq!(changes_in(&world), ["version [] 2 → 3".to_owned(), format!("settings [] {settings}")]);
}

#[test]
fn members_are_named_if_their_changes_differ_and_a_rollback_reverses_them() {
    let mut world = running("canary=1");
    perform(&mut world, "start 2; run-quietly; stop; start 3");
    assert_eq!(changes_in(&world), ["version [b, c, d] 1 → 3", "version [a] 2 → 3"]);
    perform(&mut world, "run-quietly; abort");
    assert_eq!(changes_in(&world), ["version [] 3 → 2"]);
}

#[test]
fn waves_continue_from_where_the_rollout_stands() {
    let mut world = running("canary=1 batches=2 max_parallel=2 max_unavailable=2");
    perform(&mut world, "start 2");
    assert_eq!(waves_in_words(&world), "a | promote b c | promote d");
    perform(&mut world, "run-quietly");
    assert_eq!(waves_in_words(&world), "promote b c | promote d");
    perform(&mut world, "pause");
    assert_eq!(waves_in_words(&world), "promote b c | promote d");
    perform(&mut world, "resume; abort");
    assert_eq!(waves_in_words(&world), "a");
}

#[test]
fn waves_are_few_however_many_members_wait() {
    let mut world = running("max_parallel=1");
    perform(&mut world, "join e f g h i j; run-quietly; start 2");
    assert_eq!(waves_in_words(&world), "a | b | c | d | e | f");
}

#[test]
fn waves_name_a_member_once_in_every_state_of_the_scripts() {
    let mut wave_count = 0;
    for (file, script) in scripts() {
        let mut world = World::new();
        replay_with(&script, |line| {
            let output = run(&mut world, line);
            let waves = waves_of(&world);
            let mut named = BTreeSet::new();
            let is_once = waves.iter().flat_map(|wave| &wave.steps).all(|step| named.insert(&step.node));
            assert!(is_once, "{}, after {line}: {waves:?}", file.display());
            wave_count += waves.len();
            output
        });
    }
    assert!(wave_count > 500, "{wave_count}");
}
