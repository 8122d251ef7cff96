//! Checks the floors of the crates that `buildings` lists.
//!
//! Every item of such a crate is on one floor, and may use only that floor and those below. An import is not the only way
//! up, so calls of methods and the frozen folders are checked too.

mod buildings;
mod source;
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::path::Path;

pub use buildings::{AGENT, CLI, PEER, STATE_MACHINE};
use source::{CratePath, Item};

/// The text of each file, by its path below `src`.
pub type Sources = BTreeMap<String, String>;

/// The floors of one crate.
pub struct Building {
    /// Their folders, from the lowest up.
    floors: &'static [&'static str],
    /// The floors, and the folders in them, whose modules have no import cycle.
    acyclic: &'static [&'static str],
    /// The floors that own their names, and export them from their private files.
    exporting: &'static [&'static str],
    /// These files stand above the floors, and may name anything.
    top_files: &'static [&'static str],
    /// The folders whose files are assigned to floors one by one.
    frozen_folders: &'static [&'static str],
    /// The floor of each frozen file.
    frozen_files: &'static [(&'static str, &'static str)],
    /// Frozen files are not split, so some hold items of a lower floor. These are checked like any item of that floor.
    lower_items: &'static [(&'static str, &'static str, &'static [&'static str])],
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Floor {
    height: usize,
    folder: &'static str,
}

impl fmt::Display for Floor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.folder)
    }
}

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

impl Building {
    /// One line for each violation.
    pub fn violations(&self, sources: &Sources) -> Vec<String> {
        let rust_files = sources.iter().filter(|(file, _)| file.ends_with(".rs") && *file != "lib.rs");
        let items = rust_files.flat_map(|(file, text)| source::items(file, text)).collect();
        let tree = Tree { building: self, items };
        let mut found = self.misplaced_files(sources);
        found.extend(tree.paths_without_owner());
        found.extend(tree.paths_that_lead_up());
        found.extend(tree.frozen_names_that_lead_up());
        found.extend(tree.calls_that_lead_up());
        found.extend(self.acyclic.iter().flat_map(|folder| tree.cycles(folder)));
        found
    }

    fn misplaced_files(&self, sources: &Sources) -> Vec<String> {
        let has_place = |file: &&String| self.top_files.contains(&file.as_str()) || self.floor_of_file(file).is_some();
        let misplaced = sources.keys().filter(|file| !has_place(file)).map(|file| format!("{file} is on no floor"));
        let floor_heads = self.floors.iter().map(|folder| format!("{folder}/mod.rs"));
        let missing = floor_heads.filter(|file| !sources.contains_key(file)).map(|file| format!("{file} is missing"));
        misplaced.chain(missing).collect()
    }

    fn floor_named(&self, name: &str) -> Option<Floor> {
        let height = self.floors.iter().position(|folder| *folder == name)?;
        Some(Floor { height, folder: self.floors[height] })
    }

    fn floor_of_file(&self, file: &str) -> Option<Floor> {
        let frozen = self.frozen_files.iter().find(|(frozen, _)| *frozen == file).map(|(_, floor)| *floor);
        self.floor_named(frozen.or_else(|| Some(file.split_once('/')?.0))?)
    }

    fn floor_of_item(&self, item: &Item<'_>) -> Option<Floor> {
        let lower = self.lower_items.iter().find(|(file, _, names)| *file == item.file && names.contains(&item.name));
        lower.map_or_else(|| self.floor_of_file(item.file), |(_, floor, _)| self.floor_named(floor))
    }

    /// Whether this is a floor that only lists its modules.
    fn owns_no_names(&self, folder: &str) -> bool {
        self.floors.contains(&folder) && !self.exporting.contains(&folder)
    }
}

fn is_in(item: &Item<'_>, folder: &str) -> bool {
    item.file.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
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
    building: &'a Building,
    items: Vec<Item<'a>>,
}

impl<'a> Tree<'a> {
    fn paths(&self) -> impl Iterator<Item = (&Item<'a>, CratePath<'a>)> {
        self.items
            .iter()
            .flat_map(|item| item.paths(self.building.frozen_folders).into_iter().map(move |path| (item, path)))
    }

    /// The floor of what a path names. A frozen folder's name counts where it is defined, and not where it is exported.
    fn floor_of_path(&self, segments: &[&str]) -> Option<Floor> {
        let (folder, names) = segments.split_first()?;
        if !self.building.frozen_folders.contains(folder) {
            return self.building.floor_named(folder);
        }
        let in_folder = || self.items.iter().filter(|item| is_in(item, folder));
        let is_named = |item: &&Item<'_>| !["use", "mod", "impl"].contains(&item.keyword) && names.contains(&item.name);
        let defined = in_folder().filter(is_named).filter_map(|item| self.building.floor_of_item(item)).max();
        // The folder alone names nothing yet. A name from a macro may be in any of its files.
        defined.or_else(|| {
            in_folder().filter(|_| !names.is_empty()).filter_map(|item| self.building.floor_of_item(item)).max()
        })
    }

    /// Finds what hides the owner of a name: a path through `lib.rs`, the import of a whole floor, or a floor's re-export.
    fn paths_without_owner(&self) -> Vec<String> {
        let mut found = Vec::new();
        for (item, CratePath { segments, line }) in self.paths() {
            let names_owner = match segments[..] {
                [] => false,
                [first] | [first, "*"] if self.building.owns_no_names(first) => false,
                [first, ..] => {
                    self.building.floor_named(first).is_some() || self.building.frozen_folders.contains(&first)
                }
            };
            let is_among_top_files = self.building.top_files.contains(&item.file)
                && segments.first().is_some_and(|folder| is_in(item, folder));
            if !names_owner && !is_among_top_files {
                found.push(format!("{}:{line}: crate::{} does not name the owner", item.file, segments.join("::")));
            }
        }
        let is_floor_head = |item: &&Item<'_>| {
            item.file.strip_suffix("/mod.rs").is_some_and(|folder| self.building.owns_no_names(folder))
        };
        for item in self.items.iter().filter(is_floor_head).filter(|item| item.keyword != "mod") {
            let what = if item.is_reexport() { "a re-export" } else { "an item" };
            found.push(format!("{}:{}: {what} of a floor hides the owner", item.file, item.tokens[0].line));
        }
        found
    }

    fn paths_that_lead_up(&self) -> Vec<String> {
        let upward = self.paths().filter_map(|(item, CratePath { segments, line })| {
            let own = self.building.floor_of_item(item)?;
            let named = self.floor_of_path(&segments).filter(|named| *named > own)?;
            Some(format!("{}:{line}: {own} names {}, which is in {named}", item.file, segments.join("::")))
        });
        upward.collect()
    }

    /// Finds the lower items of a frozen file that use what the file imports or defines for a higher floor.
    fn frozen_names_that_lead_up(&self) -> Vec<String> {
        let mut found = Vec::new();
        for item in
            self.items.iter().filter(|item| self.building.floor_of_item(item) < self.building.floor_of_file(item.file))
        {
            let Some(own) = self.building.floor_of_item(item) else { continue };
            let in_scope = self.names_in(item.file);
            for token in &item.tokens {
                if let Some(named) = in_scope.get(token.text).filter(|named| **named > own) {
                    let place = format!("{}:{}", item.file, token.line);
                    found.push(format!("{place}: {own} names {}, which is in {named}", token.text));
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
                let imported = item.paths(self.building.frozen_folders).into_iter().map(|path| path.segments);
                names.extend(imported.filter_map(|path| Some((*path.last()?, self.floor_of_path(&path)?))));
            } else if !["impl", "mod"].contains(&item.keyword) {
                names.extend(self.building.floor_of_item(item).map(|floor| (item.name, floor)));
            }
        }
        names
    }

    fn added_functions(&self) -> Vec<AddedFunction<'a>> {
        let mut added = Vec::new();
        for item in self.items.iter().filter(|item| item.keyword == "impl") {
            let Some(floor) = self.building.floor_of_item(item) else { continue };
            let is_its_type =
                |other: &&Item<'_>| ["struct", "enum"].contains(&other.keyword) && other.name == item.name;
            let definitions = || self.items.iter().filter(is_its_type);
            // Several modules may have a type of this name. That of the same file is the one.
            let own = definitions().find(|other| other.file == item.file);
            let type_floors = definitions().filter(|other| own.is_none() || other.file == item.file);
            let type_floor = type_floors.filter_map(|other| self.building.floor_of_item(other)).min();
            // A type without a definition comes from a macro, and only the lowest floor has such types.
            if type_floor.map_or(0, |floor| floor.height) < floor.height {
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
            let Some(own) = self.building.floor_of_item(item) else { continue };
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
                    found.push(format!("{place}: {own} calls {type_name}::{name}, which is in {floor}"));
                }
            }
        }
        found
    }

    /// Finds the import cycles among the modules directly under a floor.
    fn cycles(&self, folder: &str) -> Vec<String> {
        let mut imports: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        let parts: Vec<&str> = folder.split('/').collect();
        for (item, path) in self.paths().filter(|(item, _)| is_in(item, folder)) {
            let importer = item.file.trim_end_matches(".rs").split('/').nth(parts.len()).unwrap_or_default();
            if let Some(&[imported, ..]) = path.segments.strip_prefix(&parts[..])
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
