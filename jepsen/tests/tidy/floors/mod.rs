//! Checks the floors of `coordinator/rollout/src`, which ARCHITECTURE.md describes.
//!
//! Every item of the crate is on one floor, and may use only that floor and those below. An import is not the only way
//! up, so calls of methods and the frozen folders are checked too.

mod source;
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;

use source::{CratePath, Item};

/// The text of each file, by its path below `src`.
pub type Sources = BTreeMap<String, String>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Floor {
    Model,
    Rules,
    Apply,
    Derived,
}

const FLOORS: [(&str, Floor); 4] =
    [("model", Floor::Model), ("rules", Floor::Rules), ("apply", Floor::Apply), ("derived", Floor::Derived)];

const FROZEN_FOLDERS: [&str; 2] = ["legacy", "released"];

/// These files stand above the floors, and may name anything.
const TOP_FILES: [&str; 10] = [
    "lib.rs",
    "scale_test/alerts.rs",
    "scale_test/meter.rs",
    "scale_test/mod.rs",
    "scale_test/offers.rs",
    "scale_test/packages.rs",
    "scale_test/pins.rs",
    "scale_test/pins.txt",
    "scale_test/tasks.rs",
    "scale_test/workloads.rs",
];

/// The floor of each frozen file.
const FROZEN_FILES: [(&str, Floor); 14] = [
    ("legacy/digests.rs", Floor::Apply),
    ("legacy/disruptions.rs", Floor::Apply),
    ("legacy/lock_soak.rs", Floor::Apply),
    ("legacy/mod.rs", Floor::Apply),
    ("legacy/requests.rs", Floor::Model),
    ("legacy/step_soak.rs", Floor::Apply),
    ("legacy/steps.rs", Floor::Apply),
    ("legacy/wording.rs", Floor::Model),
    ("released/commands.rs", Floor::Model),
    ("released/convert.rs", Floor::Model),
    ("released/mod.rs", Floor::Model),
    ("released/policy.rs", Floor::Model),
    ("released/records.rs", Floor::Model),
    ("released/sections.rs", Floor::Model),
];

/// Frozen files are not split, so some hold items of a lower floor. These are checked like any item of that floor.
const LOWER_ITEMS: [(&str, Floor, &[&str]); 8] = [
    ("legacy/digests.rs", Floor::Rules, &["reached_digest"]),
    ("legacy/disruptions.rs", Floor::Rules, &["cost", "reboots", "stored_scope"]),
    ("legacy/lock_soak.rs", Floor::Model, &["LockSoak"]),
    ("legacy/lock_soak.rs", Floor::Rules, &["lock_waits_for", "unhealthy_service"]),
    ("legacy/mod.rs", Floor::Model, &["Tables"]),
    ("legacy/mod.rs", Floor::Rules, &["hosts"]),
    ("legacy/step_soak.rs", Floor::Model, &["StepSoak"]),
    ("legacy/steps.rs", Floor::Rules, &["scan_steps", "sorts_by_bytes"]),
];

/// Reads all files below `src`.
pub fn read_sources(src: &Path) -> Sources {
    let mut sources = Sources::new();
    let mut folders = vec![src.to_path_buf()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).expect("a folder of the crate") {
            let path = entry.expect("a readable folder").path();
            if path.is_dir() {
                folders.push(path);
            } else {
                let file = path.strip_prefix(src).expect("it lies below").display().to_string();
                sources.insert(file, std::fs::read_to_string(&path).expect("a text file"));
            }
        }
    }
    sources
}

/// One line for each violation.
pub fn violations(sources: &Sources) -> Vec<String> {
    let rust_files = sources.iter().filter(|(file, _)| file.ends_with(".rs") && *file != "lib.rs");
    let tree = Tree { items: rust_files.flat_map(|(file, text)| source::items(file, text)).collect() };
    let mut found = misplaced_files(sources);
    found.extend(tree.paths_without_owner());
    found.extend(tree.paths_that_lead_up());
    found.extend(tree.frozen_names_that_lead_up());
    found.extend(tree.calls_that_lead_up());
    found.extend(tree.cycles("rules"));
    found.extend(tree.cycles("derived"));
    found
}

fn misplaced_files(sources: &Sources) -> Vec<String> {
    let has_place = |file: &&String| TOP_FILES.contains(&file.as_str()) || floor_of_file(file).is_some();
    let misplaced = sources.keys().filter(|file| !has_place(file)).map(|file| format!("{file} is on no floor"));
    let floor_heads = FLOORS.iter().map(|(folder, _)| format!("{folder}/mod.rs"));
    let missing = floor_heads.filter(|file| !sources.contains_key(file)).map(|file| format!("{file} is missing"));
    misplaced.chain(missing).collect()
}

fn floor_named(name: &str) -> Option<Floor> {
    FLOORS.iter().find(|(folder, _)| *folder == name).map(|(_, floor)| *floor)
}

fn floor_of_file(file: &str) -> Option<Floor> {
    let frozen = FROZEN_FILES.iter().find(|(frozen, _)| *frozen == file).map(|(_, floor)| *floor);
    frozen.or_else(|| floor_named(file.split_once('/')?.0))
}

fn floor_of_item(item: &Item<'_>) -> Option<Floor> {
    let lower = LOWER_ITEMS.iter().find(|(file, _, names)| *file == item.file && names.contains(&item.name));
    lower.map(|(_, floor, _)| *floor).or_else(|| floor_of_file(item.file))
}

fn is_in(item: &Item<'_>, folder: &str) -> bool {
    item.file.split('/').next() == Some(folder)
}

/// A function that one floor adds to a type of a lower floor, such as `State::authorize`.
struct AddedFunction<'a> {
    type_name: &'a str,
    name: &'a str,
    takes_self: bool,
    floor: Floor,
}

/// The items of the crate.
struct Tree<'a> {
    items: Vec<Item<'a>>,
}

impl<'a> Tree<'a> {
    fn paths(&self) -> impl Iterator<Item = (&Item<'a>, CratePath<'a>)> {
        self.items.iter().flat_map(|item| item.paths(&FROZEN_FOLDERS).into_iter().map(move |path| (item, path)))
    }

    /// The floor of what a path names. A frozen folder's name counts where it is defined, and not where it is exported.
    fn floor_of_path(&self, segments: &[&str]) -> Option<Floor> {
        let (folder, names) = segments.split_first()?;
        if !FROZEN_FOLDERS.contains(folder) {
            return floor_named(folder);
        }
        let in_folder = || self.items.iter().filter(|item| is_in(item, folder));
        let is_named = |item: &&Item<'_>| !["use", "mod", "impl"].contains(&item.keyword) && names.contains(&item.name);
        let defined = in_folder().filter(is_named).filter_map(floor_of_item).max();
        // The folder alone names nothing yet. A name from a macro may be in any of its files.
        defined.or_else(|| in_folder().filter(|_| !names.is_empty()).filter_map(floor_of_item).max())
    }

    /// Finds what hides the owner of a name: a path through `lib.rs`, the import of a whole floor, or a floor's re-export.
    fn paths_without_owner(&self) -> Vec<String> {
        let mut found = Vec::new();
        for (item, CratePath { segments, line }) in self.paths() {
            let names_owner = match segments[..] {
                ["model" | "rules" | "derived"] | ["model" | "rules" | "derived", "*"] | [] => false,
                [first, ..] => floor_named(first).is_some() || FROZEN_FOLDERS.contains(&first),
            };
            let is_among_scale_tests = item.file.starts_with("scale_test/") && segments.first() == Some(&"scale_test");
            if !names_owner && !is_among_scale_tests {
                found.push(format!("{}:{line}: crate::{} does not name the owner", item.file, segments.join("::")));
            }
        }
        // `apply` owns its names, and exports them from its private files.
        let is_floor_head = |item: &&Item<'_>| ["model/mod.rs", "rules/mod.rs", "derived/mod.rs"].contains(&item.file);
        for item in self.items.iter().filter(is_floor_head).filter(|item| item.keyword != "mod") {
            let what = if item.is_reexport() { "a re-export" } else { "an item" };
            found.push(format!("{}:{}: {what} of a floor hides the owner", item.file, item.tokens[0].line));
        }
        found
    }

    fn paths_that_lead_up(&self) -> Vec<String> {
        let upward = self.paths().filter_map(|(item, CratePath { segments, line })| {
            let own = floor_of_item(item)?;
            let named = self.floor_of_path(&segments).filter(|named| *named > own)?;
            Some(format!("{}:{line}: {own:?} names {}, which is in {named:?}", item.file, segments.join("::")))
        });
        upward.collect()
    }

    /// Finds the lower items of a frozen file that use what the file imports or defines for a higher floor.
    fn frozen_names_that_lead_up(&self) -> Vec<String> {
        let mut found = Vec::new();
        for item in self.items.iter().filter(|item| floor_of_item(item) < floor_of_file(item.file)) {
            let Some(own) = floor_of_item(item) else { continue };
            let in_scope = self.names_in(item.file);
            for token in &item.tokens {
                if let Some(named) = in_scope.get(token.text).filter(|named| **named > own) {
                    let place = format!("{}:{}", item.file, token.line);
                    found.push(format!("{place}: {own:?} names {}, which is in {named:?}", token.text));
                }
            }
        }
        found
    }

    /// The floor of each name that the file imports from this crate or defines.
    fn names_in(&self, file: &str) -> BTreeMap<&'a str, Floor> {
        let mut names = BTreeMap::new();
        for item in self.items.iter().filter(|item| item.file == file) {
            if item.keyword == "use" {
                let imported = item.paths(&FROZEN_FOLDERS).into_iter().map(|path| path.segments);
                names.extend(imported.filter_map(|path| Some((*path.last()?, self.floor_of_path(&path)?))));
            } else if !["impl", "mod"].contains(&item.keyword) {
                names.extend(floor_of_item(item).map(|floor| (item.name, floor)));
            }
        }
        names
    }

    fn added_functions(&self) -> Vec<AddedFunction<'a>> {
        let mut added = Vec::new();
        for item in self.items.iter().filter(|item| item.keyword == "impl") {
            let Some(floor) = floor_of_item(item) else { continue };
            let is_its_type =
                |other: &&Item<'_>| ["struct", "enum"].contains(&other.keyword) && other.name == item.name;
            // A type without a definition comes from a macro, and only the model has such types.
            let type_floor = self.items.iter().filter(is_its_type).filter_map(floor_of_item).min();
            if type_floor.unwrap_or(Floor::Model) < floor {
                let functions = item.visible_functions().into_iter();
                added.extend(functions.map(|(name, takes_self)| AddedFunction {
                    type_name: item.name,
                    name,
                    takes_self,
                    floor,
                }));
            }
        }
        added
    }

    /// Finds calls of the functions that a higher floor adds to a type. They need no import.
    ///
    /// Types are not inferred, so such a method needs a name that no lower floor calls on anything else. A unit test may
    /// call one, because `State::apply` is how it builds a state.
    fn calls_that_lead_up(&self) -> Vec<String> {
        let added = self.added_functions();
        let mut found = Vec::new();
        for item in self.items.iter().filter(|item| !item.is_test()) {
            let Some(own) = floor_of_item(item) else { continue };
            for (index, token) in item.tokens.iter().enumerate().skip(2) {
                let qualifier = if item.text(index - 2) == "Self" { item.name } else { item.text(index - 2) };
                let is_called = |function: &&AddedFunction<'_>| match item.text(index - 1) {
                    "." => function.takes_self && ["(", "::"].contains(&item.text(index + 1)),
                    "::" => function.type_name == qualifier,
                    _ => false,
                };
                let mut higher = added.iter().filter(|function| function.name == token.text && function.floor > own);
                if let Some(AddedFunction { type_name, name, floor, .. }) = higher.find(is_called) {
                    let place = format!("{}:{}", item.file, token.line);
                    found.push(format!("{place}: {own:?} calls {type_name}::{name}, which is in {floor:?}"));
                }
            }
        }
        found
    }

    /// Finds the import cycles among the modules directly under a floor.
    fn cycles(&self, folder: &str) -> Vec<String> {
        let mut imports: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for (item, path) in self.paths().filter(|(item, _)| is_in(item, folder)) {
            let importer = item.file.trim_end_matches(".rs").split('/').nth(1).unwrap_or_default();
            if let [floor, imported, ..] = path.segments[..]
                && floor == folder
                && imported != importer
            {
                imports.entry(importer).or_default().insert(imported);
            }
        }
        let cycles = imports.keys().filter_map(|start| shortest_cycle(&imports, start));
        // Each module of a cycle finds it. Only the first by name reports it.
        let distinct = cycles.filter(|cycle| cycle.iter().min() == cycle.first());
        distinct.map(|cycle| format!("{folder} has a cycle: {}", cycle.join(" -> "))).collect()
    }
}

fn shortest_cycle<'a>(imports: &BTreeMap<&'a str, BTreeSet<&'a str>>, start: &'a str) -> Option<Vec<&'a str>> {
    let mut seen = BTreeSet::new();
    let mut routes = VecDeque::from([vec![start]]);
    while let Some(route) = routes.pop_front() {
        for next in imports.get(route.last()?).into_iter().flatten().filter(|next| seen.insert(**next)) {
            let longer = [&route[..], &[*next]].concat();
            if *next == start {
                return Some(longer);
            }
            routes.push_back(longer);
        }
    }
    None
}
