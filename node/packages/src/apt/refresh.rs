//! Refreshes apt's lists, and finds each source that fails or crawls.
//!
//! apt has a timeout for silence, but no minimum rate. It also fetches from one host in turn, so one slow source holds up the
//! others there. A refresh that crawls is therefore ended, and repeated without that source.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::Apt;
use super::parse::{self, Source};
use crate::error::{Error, Result};
use crate::manager::Manager as _;
use crate::processes::{all_pids, command_of};
use crate::store::{entries_of, remove_file, store_text, text_of};
use crate::tool::{Ended, read, run_watched, tool};

/// A refresh crawls if it prints nothing and gets fewer bytes than this in that time. dnf's default limit has the same rate.
const CRAWL_TIME: Duration = Duration::from_secs(60);
const CRAWL_BYTES: u64 = 60_000;

/// How often the rate is measured.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);

/// Takes the place of a slow source's address, so that apt gives up on it at once.
const NO_SITE: &str = "file:/nonexistent/slow-source-";

const TARGET_FORMAT: &str = "$(SITE)\t$(RELEASE)\t$(ORIGIN)\t$(FILENAME) $(METAKEY)";

/// The size of each file that apt is fetching, by its name.
type Downloads = BTreeMap<String, u64>;

/// How far a refresh was when it last got ahead.
struct Progress {
    at: Instant,
    output_bytes: usize,
    downloads: Downloads,
}

impl Apt {
    /// Returns the message of each source that could not be read. It fails if no source has answered.
    pub(super) fn refresh_lists(&self) -> Result<Vec<String>> {
        let mut slow: Vec<Source> = Vec::new();
        let mut options = Vec::new();
        // BOUND: each round leaves out another site.
        loop {
            let (ended, crawling) = self.run_update(&options, &slow)?;
            let has_ended = crawling.is_empty();
            slow.extend(crawling);
            let of_slow = slow.iter().map(|source| format!("{source} sends less than 1 kB a second"));
            if has_ended {
                return problems_of(ended, of_slow.collect());
            }
            options = self.options_without(&slow)?.ok_or_else(|| Error::Failed(Vec::from_iter(of_slow).join("; ")))?;
        }
    }

    /// Also returns the sources for which the refresh was ended.
    fn run_update(&self, options: &[String], known_slow: &[Source]) -> Result<(Ended, Vec<Source>)> {
        // Without this option, apt exits with 0 when a source refuses connections.
        let mut command = tool("apt-get", ["-q", "-oAPT::Update::Error-Mode=any", "update"]);
        let mut last = Progress { at: Instant::now(), output_bytes: 0, downloads: self.downloads() };
        let mut crawling = Vec::new();
        let ended = run_watched(command.args(options), SAMPLE_INTERVAL, |output| {
            let downloads = self.downloads();
            let bytes: u64 = growth(&last.downloads, &downloads).map(|(_, bytes)| bytes).sum();
            if bytes >= CRAWL_BYTES || output.len() != last.output_bytes || !is_fetching() {
                last = Progress { at: Instant::now(), output_bytes: output.len(), downloads };
            } else if last.at.elapsed() >= CRAWL_TIME {
                let grown: Vec<&str> = growth(&last.downloads, &downloads).map(|(name, _)| name).collect();
                crawling = crawling_sources(&configured_sources().unwrap_or_default(), known_slow, &grown, output);
            }
            crawling.is_empty()
        })?;
        Ok((ended, crawling))
    }

    fn downloads(&self) -> Downloads {
        let size_of = |file: PathBuf| Some((file.file_name()?.to_str()?.to_owned(), file.metadata().ok()?.len()));
        entries_of(self.lists.join("partial")).unwrap_or_default().into_iter().filter_map(size_of).collect()
    }

    /// The options for a refresh with a copy of the sources that lacks the slow sites. `None` if one of those is not found.
    fn options_without(&self, slow: &[Source]) -> Result<Option<Vec<String>>> {
        let folder = self.shelves().join(".sources");
        entries_of(&folder)?.iter().try_for_each(|file| remove_file(file))?;
        let mut sites = SiteFilter { slow, replaced: Vec::new() };
        for (number, file) in source_files()?.iter().enumerate() {
            let extension = file.extension().unwrap_or_default().to_string_lossy();
            // A source's address may have a password.
            store_private(&folder.join(format!("{number:04}.{extension}")), &sites.apply_to(&text_of(file)?))?;
        }
        let options = vec![
            "-oDir::Etc::SourceList=/dev/null".to_owned(),
            format!("-oDir::Etc::SourceParts={}", folder.display()),
            // The lists of the slow sources stay, as those of any source that fails.
            "-oAPT::Get::List-Cleanup=false".to_owned(),
        ];
        Ok(slow.iter().all(|source| sites.replaced.contains(&source.site())).then_some(options))
    }
}

/// Whether one of apt's download programs runs. Otherwise a hook such as `Pre-Invoke` takes the time.
fn is_fetching() -> bool {
    let is_method = |pid: u32| command_of(pid).starts_with("/usr/lib/apt/methods/");
    all_pids().unwrap_or_default().into_iter().any(is_method)
}

/// Replaces the addresses of slow sources in apt's files, of either format.
struct SiteFilter<'a> {
    slow: &'a [Source],
    replaced: Vec<&'a str>,
}

impl SiteFilter<'_> {
    fn apply_to(&mut self, text: &str) -> String {
        let mut filtered = String::new();
        for piece in text.split_inclusive(char::is_whitespace) {
            let word = piece.trim_end();
            match self.slow.iter().map(Source::site).find(|site| *site == site_of(word)) {
                Some(site) => {
                    // apt refuses two entries of one address with different options.
                    filtered += &format!("{NO_SITE}{}{}", self.replaced.len(), &piece[word.len()..]);
                    self.replaced.push(site);
                }
                None => filtered += piece,
            }
        }
        filtered
    }
}

/// An address as apt prints it: without a login, an empty host and a last slash.
fn site_of(address: &str) -> String {
    let address = address.trim_end_matches('/');
    let Some((scheme, rest)) = address.split_once("://") else { return address.to_owned() };
    if rest.starts_with('/') {
        return format!("{scheme}:{rest}");
    }
    let login_end = rest.split('/').next().and_then(|host| host.rfind('@'));
    format!("{scheme}://{}", &rest[login_end.map_or(0, |at| at + 1)..])
}

fn store_private(file: &Path, text: &str) -> Result<()> {
    use std::os::unix::fs::DirBuilderExt as _;
    let folder = file.parent().expect("a file has a folder");
    std::fs::create_dir_all(folder.parent().expect("it is in apt's cache")).map_err(Error::at(folder))?;
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(Error::at(folder))?;
    store_text(file, text)
}

/// The files from which apt reads its sources, in its order.
fn source_files() -> Result<Vec<PathBuf>> {
    let keys = ["shell", "list", "Dir::Etc::SourceList/f", "parts", "Dir::Etc::SourceParts/d"];
    let assignments = shlex::split(&read(&mut tool("apt-config", keys))?).unwrap_or_default();
    let value = |name: &str| assignments.iter().find_map(|it| it.strip_prefix(name)).map(PathBuf::from);
    let mut parts = value("parts=").map(entries_of).transpose()?.unwrap_or_default();
    parts.retain(|file| file.extension().is_some_and(|extension| extension == "list" || extension == "sources"));
    Ok(value("list=").into_iter().chain(parts).collect())
}

/// Each source, with the start of the names of its files.
fn configured_sources() -> Result<Vec<(Source, String)>> {
    let arguments = ["indextargets", "--no-release-info", "--format", TARGET_FORMAT, "Created-By: Packages"];
    let with_prefix = |source: Source| {
        let prefix = Path::new(parse::list_prefix(&source.description)?).file_name()?.to_str()?.to_owned();
        Some((source, prefix))
    };
    Ok(parse::sources(&read(&mut tool("apt-get", arguments))?).into_iter().filter_map(with_prefix).collect())
}

/// The files that have grown, each with its new bytes.
fn growth<'a>(earlier: &'a Downloads, now: &'a Downloads) -> impl Iterator<Item = (&'a str, u64)> {
    let changed = now.iter().filter(|(name, size)| earlier.get(*name) != Some(size));
    changed.map(|(name, size)| (name.as_str(), size.abs_diff(earlier.get(name).copied().unwrap_or_default())))
}

/// All sources on the site whose file grows, or else on the first that has not answered. None if apt has fetched all.
fn crawling_sources(all: &[(Source, String)], known_slow: &[Source], grown: &[&str], output: &str) -> Vec<Source> {
    let others = || all.iter().filter(|(source, _)| !known_slow.iter().any(|slow| slow.site() == source.site()));
    let growing = others().find(|(_, prefix)| grown.iter().any(|name| name.starts_with(prefix)));
    // apt prints the answers for a list of mirrors under the mirror's own address.
    let is_silent = |source: &Source| !source.site().starts_with("mirror") && !source.is_named_in(output);
    let slow = growing.or_else(|| others().find(|(source, _)| is_silent(source)));
    let Some((slow, _)) = slow.filter(|_| !output.contains("Reading package lists")) else { return Vec::new() };
    let mut on_site: Vec<Source> =
        others().map(|(source, _)| source.clone()).filter(|source| source.site() == slow.site()).collect();
    on_site.dedup_by_key(|source| source.to_string());
    on_site
}

/// `problems` are those of the slow sources, which this refresh has left out.
fn problems_of(mut ended: Ended, mut problems: Vec<String>) -> Result<Vec<String>> {
    if ended.is_ok() {
        return Ok(problems);
    }
    if ended.says("Could not get lock") {
        return Err(Error::Busy(format!("apt is locked: {}", ended.quote(&["Could not get lock"]))));
    }
    ended.text = ended.text.split_inclusive('\n').filter(|line| !line.contains(NO_SITE)).collect();
    problems.extend(parse::refresh_problems(&ended.text));
    let mut of_sources = ended.text.lines().filter(|line| !line.contains(" Mirrorlist"));
    let has_answer = of_sources.any(|line| line.starts_with("Hit:") || line.starts_with("Get:"));
    match (has_answer, problems.is_empty()) {
        (true, false) => Ok(problems),
        (false, false) => Err(Error::Failed(problems.join("; "))),
        (_, true) => Err(Error::Failed(ended.quote(&[]))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sources() -> Vec<(Source, String)> {
        let table = "http://host/slow\tone\t\tslow\nhttp://host/slow\ttwo\t\tslow\nhttp://host/quick\tone\t\tquick\n";
        parse::sources(table).into_iter().map(|source| (source.clone(), source.description)).collect()
    }

    #[test]
    fn address_of_a_list_of_mirrors_is_written_as_apt_prints_it() {
        assert_eq!(site_of("mirror+file:///etc/apt/mirrors/debian.list"), "mirror+file:/etc/apt/mirrors/debian.list");
    }

    #[test]
    fn slow_site_is_the_one_whose_file_grows_or_else_the_first_without_an_answer() {
        let slow = |grown: &[&str], output: &str| {
            Vec::from_iter(crawling_sources(&sources(), &[], grown, output).iter().map(Source::to_string))
        };
        assert_eq!(slow(&["quick_InRelease"], ""), ["http://host/quick one"]);
        assert_eq!(slow(&[], ""), ["http://host/slow one", "http://host/slow two"]);
        let answers = "Hit:1 http://host/slow one InRelease\nHit:2 http://host/slow two InRelease\n";
        assert_eq!(slow(&[], answers), ["http://host/quick one"]);
        assert_eq!(slow(&[], "Reading package lists..."), [""; 0]);
    }

    #[test]
    fn only_the_slow_address_is_replaced_in_both_formats() {
        let slow = [sources().remove(0).0];
        let text = "deb http://ann:pw@host/slow/ one main\r\nURIs: http://host/slower http://host/slow\n";
        assert_eq!(
            SiteFilter { slow: &slow, replaced: Vec::new() }.apply_to(text),
            format!("deb {NO_SITE}0 one main\r\nURIs: http://host/slower {NO_SITE}1\n")
        );
    }
}
