//! Embeds the files of `node/packs`, so that the CLI and the agent need nothing but their programs.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn main() -> io::Result<()> {
    let packs = Path::new("../packs");
    println!("cargo::rerun-if-changed={}", packs.display());
    let mut files = Vec::new();
    collect(packs, &mut files)?;
    files.sort();
    let mut table = String::new();
    for file in &files {
        let name = file.strip_prefix(packs).map_err(io::Error::other)?;
        table += &format!("({name:?}, {:?}),\n", fs::read_to_string(file)?);
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets it"));
    fs::write(out.join("packs.rs"), format!("&[{table}]"))
}

/// Skips hidden files, editors' backups, and the trials, which `scripts/trial` reads from the checkout.
fn collect(folder: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry
            .file_name()
            .to_str()
            .is_none_or(|name| name.starts_with(['.', '_']) || name.ends_with('~') || name.ends_with(".bash"))
        {
            continue;
        }
        if entry.file_type()?.is_dir() {
            collect(&entry.path(), files)?;
        } else {
            files.push(entry.path());
        }
    }
    Ok(())
}
