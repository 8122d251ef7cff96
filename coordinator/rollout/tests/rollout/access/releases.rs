//! The commands for stored releases, and for the upgrades that a peer has planned.

use std::collections::BTreeMap;

use rollcall_ident::{Digest, Hop};
use rollcall_rollout::{
    Archive, ArchiveFormat, Command, PackageManager, PackageVersion, StoreCommand, StoredFile, Upgrade, VersionCopy,
};

use crate::support::{World, release};

pub fn digest(number: &str) -> Digest {
    let [high, low] = number.replace('.', "").parse::<u16>().unwrap().to_be_bytes();
    let mut bytes = [low; 32];
    bytes[0] ^= high;
    Digest(bytes)
}

fn archive_of(version: &str) -> Archive {
    Archive {
        file: StoredFile { digest: digest(version), size_bytes: 100 },
        format: ArchiveFormat::TarZst,
        contents: digest(version),
    }
}

/// Words like `package=ceph-mon` are further settings.
fn settings_of(version: &str, words: &[&str]) -> BTreeMap<String, String> {
    let settings = [("version", version)].into_iter().chain(words.iter().filter_map(|word| word.split_once('=')));
    settings.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

/// `1>2` is a hop. With `!` after it, it is one-way, and with `f` it needs a finalization.
fn hops(words: &[&str]) -> Vec<Hop> {
    let hop = |word: &&str| {
        let (from, to) = word.trim_end_matches(['!', 'f']).split_once('>').unwrap();
        Hop {
            from: from.to_owned(),
            to: vec![to.to_owned()],
            is_one_way: word.contains('!'),
            needs_finalize: word.contains('f'),
        }
    };
    words.iter().filter(|word| word.contains('>')).map(hop).collect()
}

/// `copy BASE VERSION` is a peer's start of an upgrade, which it calls routine unless `excess` follows.
pub fn command(world: &World, words: &[&str]) -> Option<Command> {
    let upgrade = match *words {
        ["copy", base, version, ref options @ ..] => Upgrade {
            version: Some(PackageVersion {
                manager: PackageManager::Dpkg,
                epoch: Some(0),
                version: version.to_owned(),
            }),
            is_named: options.contains(&"--to"),
            copy: Some(VersionCopy {
                base: release(base),
                archive: archive_of(version),
                settings: settings_of(version, options),
                is_routine: !options.contains(&"excess"),
            }),
            request: Some(digest(version).0),
            ..Upgrade::new(world.group.clone(), release(version))
        },
        ["copy-again", version] => Upgrade::retry_of(world.group.clone(), digest(version).0),
        _ => return store_command(words).map(|command| Command::Store(Box::new(command))),
    };
    Some(Command::StartUpgrade(Box::new(upgrade)))
}

fn store_command(words: &[&str]) -> Option<StoreCommand> {
    let option = |name: &str| words.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
    let number = |name| option(name).map(|number| number.parse().unwrap());
    Some(match *words {
        ["upload", version, ..] => {
            let bytes = option("digest").unwrap_or(version);
            let file = StoredFile { digest: digest(bytes), size_bytes: number("size").unwrap_or(100) };
            let contents = digest(option("contents").unwrap_or(bytes));
            let archive = Archive { file, format: ArchiveFormat::TarZst, contents };
            match option("port") {
                Some(port) => {
                    let settings = [("port".to_owned(), port.to_owned())].into();
                    StoreCommand::RecordWithSettings { release: release(version), archive, settings }
                }
                None => StoreCommand::Record { release: release(version), archive },
            }
        }
        ["upload-pack", version, ref rules @ ..] => StoreCommand::RecordWithHops {
            release: release(version),
            archive: archive_of(version),
            settings: settings_of(version, rules),
            hops: hops(rules),
        },
        ["note-hops", version, ref rules @ ..] => {
            StoreCommand::NoteHops { release: release(version), hops: hops(rules) }
        }
        ["downloads", who] => StoreCommand::RestrictDownloads { is_restricted: who == "groups" },
        ["unstore", version] => StoreCommand::Remove { release: release(version) },
        ["limits", ..] => StoreCommand::SetLimits {
            max_release_bytes: number("max"),
            quota_bytes: number("quota"),
            keep_count: option("keep").map(|count| count.parse().unwrap()),
        },
        _ => return None,
    })
}
