//! Copies a release with other versions. Only the ident, the pins and the one-way mark change, so the copy has the hooks of
//! the original, whichever pack this program embeds.

use std::fs;
use std::path::Path;

use super::catalog::{MANIFEST, SCRIPT};
use super::error::RecipeError;
use super::older_script::pieces;
use super::recipe::Recipe;
use super::setting::shell_quoted;
use super::settings::{PLATFORM_CASE, SETTINGS_FILE, Settings, Stored, digest_of};
use crate::{Durability, Found, copy_or_unpack};

/// Copies the release that `base` was read from into an empty folder, with the name `name` and the pins and the mark of `new`.
pub(super) fn write(base: &Recipe, new: &Recipe, name: &str, into: &Path) -> Result<(), RecipeError> {
    let (original, _) = base.base.as_ref().ok_or_else(|| RecipeError::failed("there is no release to copy"))?;
    copy_or_unpack(&Found::Folder(original.clone()), into, Durability::Temporary).map_err(RecipeError::failed)?;
    let in_file =
        |file: &str, cause: String| RecipeError::Failed(format!("can't change the versions in {file}: {cause}"));
    let read = |file: &str| fs::read_to_string(into.join(file)).map_err(|error| in_file(file, error.to_string()));
    let old_script = read(SCRIPT)?;
    let script =
        script_with_pins(&old_script, &base.settings, &new.settings).map_err(|cause| in_file(SCRIPT, cause))?;
    let settings = settings_with_pins(&read(SETTINGS_FILE)?, &new.settings, &old_script, &script)
        .map_err(|cause| in_file(SETTINGS_FILE, cause))?;
    let mut manifest = base.manifest.clone();
    if manifest.is_one_way() != new.manifest.is_one_way() {
        manifest.set_one_way(new.manifest.is_one_way());
        if new.manifest.is_limited_to_this_release() {
            manifest.limit_to_this_release();
        }
    }
    let manifest = manifest.render(name, &new.settings.manifest_pins()?);
    for (file, text) in [(SCRIPT, script), (SETTINGS_FILE, settings), (MANIFEST, manifest)] {
        fs::write(into.join(file), text).map_err(|error| in_file(file, error.to_string()))?;
    }
    Ok(())
}

fn script_with_pins(script: &str, old: &Settings, new: &Settings) -> Result<String, String> {
    let keys = old.pin_keys();
    let statements = pieces(script).into_iter().filter(|statement| !statement.starts_with(PLATFORM_CASE));
    let mut statements: Vec<String> = statements.map(str::to_owned).collect();
    for key in keys.iter().filter(|key| old.get(key) != new.get(key)) {
        let value = shell_quoted(old.get(key));
        let assignment = statements.iter_mut().rfind(|statement| assigns(statement, key));
        let assignment = assignment.filter(|statement| statement.contains(&value));
        let assignment = assignment.ok_or_else(|| format!("it has no line {key}={value}"))?;
        *assignment = assignment.replacen(&value, &shell_quoted(new.get(key)), 1);
    }
    // The platforms' versions follow the settings, and come before the author's own statements.
    let settings = old.pack.settings();
    let is_setting = |statement: &String| {
        settings.iter().any(|setting| assigns(statement, setting.key)) && !old.shell.contains(statement)
    };
    let end = statements.iter().rposition(is_setting).map_or(statements.len(), |index| index + 1);
    statements.splice(end..end, new.platform_lines(|key| keys.contains(key)));
    Ok(statements.join("\n") + "\n")
}

fn assigns(statement: &str, key: &str) -> bool {
    statement.strip_prefix(key).is_some_and(|rest| rest.starts_with('='))
}

fn settings_with_pins(file: &str, new: &Settings, old_script: &str, script: &str) -> Result<String, String> {
    let mut stored: Stored = toml::from_str(file).map_err(|error| error.message().to_owned())?;
    if toml::Table::try_from(&stored).ok() != file.parse().ok() {
        return Err("it has keys that this version does not know".to_owned());
    }
    // A script that its author has edited must still be known as such.
    if stored.script_digest == digest_of(old_script) {
        stored.script_digest = digest_of(script);
    }
    for key in new.pin_keys() {
        if stored.settings.contains_key(&key) || !new.get(&key).is_empty() {
            stored.settings.insert(key.clone(), new.get(&key).into());
        }
    }
    stored.platforms.clone_from(&new.platforms);
    let heading: String = file.split_inclusive('\n').take_while(|line| line.starts_with('#')).collect();
    Ok(heading + &toml::to_string(&stored).map_err(|error| error.to_string())?)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::path::PathBuf;

    use rollcall_upgrades::{Pin, Pins};

    use super::*;
    use crate::recipes::{Pack, PackDraft};
    use crate::walk;

    fn pins(pack: &Pack, version: &str, on_arm: Option<&str>) -> Pins {
        let package =
            pack.adoption_rules().packages.first().map_or("web".to_owned(), |name| name.replace(['*', '[', ']'], ""));
        let platforms = on_arm.map(|version| ("debian-13/arm64".to_owned(), version.to_owned())).into_iter().collect();
        Pins { own: Pin { platforms, ..Pin::new(&package, version) }, extra: vec![Pin::new("tools", version)] }
    }

    fn written(recipe: &Recipe, pins: &Pins) -> PackDraft {
        PackDraft::new(recipe, &"local/web".parse().unwrap(), pins).unwrap()
    }

    fn copied(base: &PackDraft, pins: &Pins, is_one_way: bool) -> PackDraft {
        let base = Recipe::read(&base.folder, "base").unwrap();
        let mut new = base.clone();
        new.settings.pin(pins).unwrap();
        new.set_one_way(is_one_way);
        PackDraft::copy_of(&base, &new, &"local/web".parse().unwrap()).unwrap()
    }

    /// Each entry's kind and text.
    fn files_of(draft: &PackDraft) -> BTreeMap<PathBuf, String> {
        let text_of = |path: &Path| fs::read_to_string(draft.folder.join(path)).unwrap_or_default();
        let entries = walk(&draft.folder).unwrap().into_iter();
        entries.map(|entry| (entry.path.clone(), format!("{:?} {}", entry.kind, text_of(&entry.path)))).collect()
    }

    #[test]
    fn copy_equals_the_release_that_the_same_pack_would_write() {
        for pack in Pack::all() {
            let mut recipe = Recipe::of(&pack);
            let mut release = written(&recipe, &pins(&pack, "1:1.0-1", None));
            for (version, on_arm, is_one_way) in
                [("1:2.0-1", Some("1:1.5"), !pack.hops().is_empty()), ("1:3~b", None, false)]
            {
                let pins = pins(&pack, version, on_arm);
                release = copied(&release, &pins, is_one_way);
                recipe.set_one_way(is_one_way);
                let expected = files_of(&written(&recipe, &pins));
                assert!(files_of(&release).keys().eq(expected.keys()));
                for (path, text) in files_of(&release) {
                    assert_eq!(text, expected[&path], "{} {version} {}", pack.name, path.display());
                }
            }
        }
    }

    #[test]
    fn one_way_move_of_another_group_marks_only_that_release_and_an_authors_mark_stays() {
        let pack = Pack::generic();
        let next = |base: &PackDraft, version, is_one_way| copied(base, &pins(&pack, version, None), is_one_way);
        let is_one_way = |draft: &PackDraft| Recipe::read(&draft.folder, "draft").unwrap().manifest.is_one_way();
        let base = written(&Recipe::of(&pack), &pins(&pack, "1", None));
        let moving = next(&base, "2", true);
        assert!(is_one_way(&moving) && !is_one_way(&next(&moving, "3", false)));

        let manifest = base.folder.join(MANIFEST);
        fs::write(&manifest, format!("rollback = false\n{}", fs::read_to_string(&manifest).unwrap())).unwrap();
        assert!(is_one_way(&next(&next(&base, "2", true), "3", false)));
    }

    #[test]
    fn copy_keeps_older_hooks_and_the_authors_edits() {
        let pack = Pack::generic();
        let base = written(&Recipe::of(&pack), &pins(&pack, "7.7.1", None));
        for (file, added) in [("hooks/health-check", "# older\n"), (SCRIPT, "# own\numask 077\n"), ("local.sh", ":\n")]
        {
            let path = base.folder.join(file);
            fs::write(&path, fs::read_to_string(&path).unwrap_or_default() + added).unwrap();
        }
        fs::write(base.folder.join("common/revision"), "1\n").unwrap();
        let expected = files_of(&base).into_iter().map(|(path, text)| (path, text.replace("7.7.1", "7.7.2")));
        assert_eq!(files_of(&copied(&base, &pins(&pack, "7.7.2", None), false)), expected.collect());
    }

    #[test]
    fn texts_from_agents_that_are_no_versions_are_refused() {
        let pack = Pack::generic();
        for text in ["2 other=1", "2'; id; '", "$(id)", "2\nx", "", &"9".repeat(300)] {
            let plain = pins(&pack, "2", None);
            let extra = Pins { extra: vec![Pin::new("tools", text)], ..plain.clone() };
            let platform = Pin { platforms: [(format!("*{text}"), "1".to_owned())].into(), ..plain.own.clone() };
            for pins in [extra, pins(&pack, "2", Some(text)), Pins { own: platform, ..plain }] {
                assert!(Settings::of(&pack).pin(&pins).is_err(), "{pins:?}");
            }
        }
    }
}
