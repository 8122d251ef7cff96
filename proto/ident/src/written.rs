//! Refuses config paths that only a shell would expand.

use std::path::Path;

/// Refuses `~` and `$VARIABLE` at the start of a path. Which folder they mean depends on who starts the program, and an agent
/// or a peer that starts in another data folder is another one.
///
/// # Errors
/// The path to write instead, made with the caller's `home`.
pub fn refuse_shell_words(path: &Path, home: Option<&Path>) -> Result<(), String> {
    let mut parts = path.components();
    let Some(first) = parts.next().map(|first| first.as_os_str().to_string_lossy().into_owned()) else { return Ok(()) };
    if !first.starts_with(['~', '$']) {
        return Ok(());
    }
    let home = home.filter(|home| home.is_absolute() && ["~", "$HOME", "${HOME}"].contains(&first.as_str()));
    let advice = match home.map(|home| home.join(parts.as_path())) {
        Some(whole) => format!("write {whole:?}"),
        None => "write the whole path, from / on".to_owned(),
    };
    let literal = Path::new(".").join(path);
    Err(format!("only a shell replaces {first:?} in {path:?}: {advice}, or {literal:?} for a folder of that name"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_only_a_shell_replaces_is_refused_with_the_whole_path() {
        let refusal = |written: &str| refuse_shell_words(Path::new(written), Some(Path::new("/home/ada")));
        for written in ["~/peer", "$HOME/peer", "${HOME}/peer"] {
            let error = refusal(written).unwrap_err();
            assert!(error.contains(written) && error.contains("write \"/home/ada/peer\""), "{error}");
            assert!(error.contains(&format!("\"./{written}\"")), "{error}");
        }
        for written in ["~redis/peer", "$DATA/peer"] {
            let error = refusal(written).unwrap_err();
            assert!(error.contains(written) && error.contains("write the whole path"), "{error}");
        }
        for written in ["/srv/~/peer", "/srv/$x", "peer", "./~", ""] {
            assert_eq!(refusal(written), Ok(()), "{written}");
        }
    }
}
