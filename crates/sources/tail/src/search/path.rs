use std::ffi::OsString;
use std::fs::Metadata;
use std::io;
use std::path::{Component, Path, PathBuf};

use super::glob::{self, Glob};
use super::series::{self, FileOrder};
use crate::Series;

/// The number of folder levels searched.
const DEPTH_LIMIT: usize = 8;
pub(crate) const FILE_LIMIT: usize = 10_000;
/// The extensions of log files. Used if only a folder is configured.
const EXTENSIONS: [&str; 6] = ["log", "json", "jsonl", "ndjson", "txt", "out"];
/// The extensions of compressed files, which a pattern such as `app.log*` also matches.
const COMPRESSED: [&str; 8] = ["gz", "bz2", "xz", "zst", "lz4", "lzma", "zip", "Z"];

/// The configured path and the series to read.
#[derive(Debug, Clone)]
pub(crate) struct SearchPath {
    /// The part of the path before the first pattern.
    base: PathBuf,
    parts: Vec<Part>,
    /// `None`: files of any name.
    series: Option<Vec<Series>>,
    extensions: &'static [&'static str],
}

#[derive(Debug, Clone)]
enum Part {
    Literal(OsString),
    Pattern(Glob),
    /// `**`: any number of folders.
    Folders,
}

/// A file to follow.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FoundFile {
    /// The files of a group are read one after the other: a series in a folder, or a single file.
    pub(crate) group: String,
    pub(crate) order: FileOrder,
    pub(crate) path: PathBuf,
}

/// A path that could not be searched.
#[derive(Debug)]
pub(crate) struct SearchError {
    pub(crate) path: PathBuf,
    pub(crate) error: io::Error,
}

#[derive(Debug, Default)]
pub(crate) struct SearchResult {
    /// The files, sorted.
    pub(crate) files: Vec<(FoundFile, Metadata)>,
    pub(crate) errors: Vec<SearchError>,
    /// The folders in which a change can change the result, sorted.
    pub(crate) folders: Vec<PathBuf>,
    /// Some files are links or have several names.
    pub(crate) has_links: bool,
    /// The number of files beyond [`FILE_LIMIT`]. A directory beyond that many entries of its parent counts as one.
    pub(crate) beyond_limit: usize,
    /// A compressed file that matches. Such files are skipped.
    pub(crate) compressed: Option<PathBuf>,
}

impl SearchPath {
    pub(crate) fn new(path: &Path, series: Option<Vec<Series>>) -> Self {
        let mut base = PathBuf::new();
        let mut parts: Vec<Part> = Vec::new();
        for component in path.components() {
            let text = component.as_os_str().to_string_lossy();
            match component {
                Component::Normal(_) if text == "**" => parts.push(Part::Folders),
                Component::Normal(_) if glob::is_pattern(&text) => parts.push(Part::Pattern(Glob::new(&text))),
                _ if parts.is_empty() => base.push(component),
                _ => parts.push(Part::Literal(component.as_os_str().to_owned())),
            }
        }
        Self { base, parts, series, extensions: &EXTENSIONS }
    }

    /// Searches for the logs of containers. Docker keeps its settings next to them, in files that end with `.json`.
    pub(crate) fn for_containers(path: &Path) -> Self {
        Self { extensions: &["log"], ..Self::new(path, None) }
    }

    pub(crate) fn search(&self) -> SearchResult {
        let mut result = SearchResult::default();
        self.match_parts(&self.base, &self.parts, DEPTH_LIMIT, &mut result);
        result.files.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
        result.files.dedup_by(|(a, _), (b, _)| a == b);
        result.folders.sort_unstable();
        result.folders.dedup();
        result
    }

    /// Returns whether the path leads to a file, or to a folder with it. It does not read the disk.
    pub(crate) fn covers(&self, file: &Path) -> bool {
        let Ok(rest) = file.strip_prefix(&self.base) else { return false };
        let mut remaining = vec![self.parts.as_slice()];
        for name in rest {
            let mut next = Vec::new();
            while let Some(parts) = remaining.pop() {
                match parts {
                    [] => return true,
                    [Part::Literal(literal), rest @ ..] => next.extend((literal == name).then_some(rest)),
                    [Part::Pattern(glob), rest @ ..] => {
                        next.extend(glob.matches(&name.to_string_lossy()).then_some(rest));
                    }
                    [Part::Folders, rest @ ..] => {
                        next.push(parts);
                        remaining.push(rest);
                    }
                }
            }
            next.sort_unstable_by_key(|parts| parts.len());
            next.dedup_by_key(|parts| parts.len());
            remaining = next;
        }
        remaining.iter().any(|parts| parts.is_empty())
    }

    fn match_parts(&self, path: &Path, parts: &[Part], depth: usize, result: &mut SearchResult) {
        match parts {
            [] => self.add_match(path, result),
            [Part::Literal(name), rest @ ..] => self.match_parts(&path.join(name), rest, depth, result),
            [Part::Pattern(pattern), rest @ ..] => {
                for Child { path, .. } in children(path, result, |child| pattern.matches(&child.name)) {
                    self.match_parts(&path, rest, depth, result);
                }
            }
            [Part::Folders, rest @ ..] => {
                self.match_parts(path, rest, depth, result);
                if depth == 0 {
                    return;
                }
                for Child { path, .. } in children(path, result, |child| child.is_folder && !child.is_hidden()) {
                    self.match_parts(&path, parts, depth - 1, result);
                }
            }
        }
    }

    /// Adds a file or folder that matches the whole path.
    fn add_match(&self, path: &Path, result: &mut SearchResult) {
        if let Some(folder) = path.parent().filter(|folder| result.folders.last().is_none_or(|last| last != folder)) {
            result.folders.push(folder.to_owned());
        }
        result.has_links |= path.is_symlink();
        match path.metadata() {
            Ok(metadata) if metadata.is_dir() => self.search_folder(path, DEPTH_LIMIT, result),
            Ok(_) if is_compressed(path) => result.compressed = Some(path.to_owned()),
            Ok(metadata) if metadata.is_file() => {
                if result.has_room()
                    && let Some(file) = self.file(path, true)
                {
                    result.push(file, metadata);
                }
            }
            Ok(_) => {}
            Err(error) => result.add_error(path, error),
        }
    }

    fn search_folder(&self, folder: &Path, depth: usize, result: &mut SearchResult) {
        let matches =
            |child: &Child| !child.is_hidden() && (child.is_folder || self.file(&child.path, false).is_some());
        for Child { path, is_folder, is_link, .. } in children(folder, result, matches) {
            if is_folder {
                if depth > 0 {
                    self.search_folder(&path, depth - 1, result);
                }
            } else if let Some(file) = self.file(&path, false)
                && let Ok(metadata) = path.metadata()
                && metadata.is_file()
                && result.has_room()
            {
                result.has_links |= is_link;
                result.push(file, metadata);
            }
        }
    }

    /// Returns the file with its group, or `None` if it is not to be read. A file configured by its full path can have
    /// any name, unless it belongs to another series.
    fn file(&self, path: &Path, is_named: bool) -> Option<FoundFile> {
        // Paths must be UTF-8, since the cursor contains them.
        let (text, name) = (path.to_str()?, path.file_name()?.to_str()?);
        let single = || FoundFile { group: text.to_owned(), order: FileOrder::default(), path: path.to_owned() };
        let Some(selected) = &self.series else {
            let extension = path.extension().and_then(|extension| extension.to_str()).unwrap_or_default();
            return (is_named || self.extensions.contains(&extension)).then(single);
        };
        match series::parse(name) {
            Some((series, order)) if selected.contains(&series) => {
                let folder = text.strip_suffix(name)?;
                let group = format!("{folder}{}*", series::prefix(series));
                Some(FoundFile { group, order, path: path.to_owned() })
            }
            Some(_) => None,
            None => is_named.then(single),
        }
    }
}

impl SearchResult {
    /// Returns whether another file can be added. Counts it otherwise.
    fn has_room(&mut self) -> bool {
        self.beyond_limit += usize::from(self.files.len() == FILE_LIMIT);
        self.files.len() < FILE_LIMIT
    }

    fn push(&mut self, file: FoundFile, metadata: Metadata) {
        self.has_links |= has_other_names(&metadata);
        self.files.push((file, metadata));
    }

    /// Adds an error, unless the path does not exist yet.
    fn add_error(&mut self, path: &Path, error: io::Error) {
        if !matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) {
            self.errors.push(SearchError { path: path.to_owned(), error });
        }
    }
}

struct Child {
    name: String,
    path: PathBuf,
    /// `false` for a link to a folder, which could lead in a circle.
    is_folder: bool,
    is_link: bool,
}

impl Child {
    fn is_hidden(&self) -> bool {
        self.name.starts_with('.')
    }
}

/// Returns the entries of a folder that match. Only those count towards the limit.
fn children(folder: &Path, result: &mut SearchResult, matches: impl Fn(&Child) -> bool) -> Vec<Child> {
    let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
    match folder.read_dir() {
        Ok(entries) => {
            result.folders.push(folder.to_owned());
            let child = |entry: std::fs::DirEntry| {
                let kind = entry.file_type().ok();
                Child {
                    name: entry.file_name().to_string_lossy().into_owned(),
                    path: entry.path(),
                    is_folder: kind.is_some_and(|kind| kind.is_dir()),
                    is_link: kind.is_none_or(|kind| kind.is_symlink()),
                }
            };
            let mut matching = entries.filter_map(Result::ok).map(child).filter(matches);
            let found = matching.by_ref().take(FILE_LIMIT).collect();
            result.beyond_limit += matching.count();
            found
        }
        Err(error) => {
            result.add_error(folder, error);
            Vec::new()
        }
    }
}

#[cfg(unix)]
fn has_other_names(metadata: &Metadata) -> bool {
    std::os::unix::fs::MetadataExt::nlink(metadata) > 1
}

#[cfg(not(unix))]
fn has_other_names(_metadata: &Metadata) -> bool {
    false
}

fn is_compressed(path: &Path) -> bool {
    path.extension().is_some_and(|extension| COMPRESSED.iter().any(|compressed| extension == *compressed))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn folder(files: &[&str]) -> tempfile::TempDir {
        let folder = tempfile::tempdir().expect("a folder");
        for file in files {
            let path = folder.path().join(file);
            fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
            fs::write(path, "x").expect("a file");
        }
        folder
    }

    fn search(root: &Path, below: &str, series: Option<Vec<Series>>) -> Vec<String> {
        let result = SearchPath::new(&root.join(below), series).search();
        assert!(result.errors.is_empty(), "{result:?}");
        let relative =
            |(file, _): (FoundFile, _)| file.path.strip_prefix(root).expect("below").to_string_lossy().into_owned();
        result.files.into_iter().map(relative).collect()
    }

    const NODE: [&str; 6] = [
        "n1-cluster-node/log20260724.json",
        "n1-cluster-node/log20260725.json",
        "n1-cluster-node/log20260725_001.json",
        "n1-cluster-node/log-err20260725.json",
        "n1-cluster-node/log-stats20260725.json",
        "n1-cluster-node/notes.json",
    ];

    #[test]
    fn finds_the_files_of_a_series_in_order() {
        let folder = folder(&NODE);
        let log = &NODE[..3];
        assert_eq!(search(folder.path(), "", Some(vec![Series::Log])), log);
        assert_eq!(search(folder.path(), "*-cluster-node", Some(vec![Series::Log])), log);
        assert_eq!(search(folder.path(), "n1-cluster-node/log*.json", Some(vec![Series::Log])), log);
        let two = search(folder.path(), "", Some(vec![Series::Log, Series::Statistics]));
        assert_eq!(two.len(), 4);
        let named = search(folder.path(), "n1-cluster-node/notes.json", Some(vec![Series::Log]));
        assert_eq!(named, ["n1-cluster-node/notes.json"]);
    }

    #[test]
    fn patterns_match_folders() {
        let folder = folder(&["a/app.log", "a/b/app.log", "a/b/c/app.log.1", "a/.hidden/app.log", "app.gz", "a/core"]);
        assert_eq!(search(folder.path(), "**/app.log", None), ["a/app.log", "a/b/app.log"]);
        assert_eq!(search(folder.path(), "a/**/*", None), ["a/app.log", "a/b/app.log", "a/b/c/app.log.1", "a/core"]);
        assert_eq!(search(folder.path(), "a/*/app.log", None), ["a/b/app.log"]);
        assert_eq!(search(folder.path(), "", None), ["a/app.log", "a/b/app.log"], "by extension");
        assert!(search(folder.path(), "nowhere", None).is_empty());
        assert!(search(folder.path(), "app.gz/below", None).is_empty());
    }

    #[test]
    fn other_files_do_not_count_towards_the_limit() {
        let folder = folder(&[]);
        // The order of a folder is arbitrary, so there are enough logs that some come last.
        for number in 0..FILE_LIMIT + 1_000 {
            let extension = if number % 11 == 0 { "log" } else { "tmp" };
            fs::File::create(folder.path().join(format!("{number}.{extension}"))).expect("a file");
        }
        for below in ["", "*.log", "**/*.log"] {
            assert_eq!(search(folder.path(), below, None).len(), 1_000, "{below}");
        }
    }

    #[test]
    fn skips_compressed_files() {
        let folder = folder(&["app.log", "app.log.1", "app.log.2.gz", "app.log-20260725.zst"]);
        assert_eq!(search(folder.path(), "app.log*", None), ["app.log", "app.log.1"]);
        assert_eq!(search(folder.path(), "app.log*", Some(vec![Series::Log])), ["app.log", "app.log.1"]);
        let result = SearchPath::new(&folder.path().join("app.log.2.gz"), None).search();
        assert_eq!((result.files.len(), result.compressed), (0, Some(folder.path().join("app.log.2.gz"))));
    }

    #[cfg(unix)]
    #[test]
    fn follows_links_to_files_only() {
        let folder = folder(&["real/app.log"]);
        std::os::unix::fs::symlink(folder.path(), folder.path().join("real/circle")).expect("a link");
        std::os::unix::fs::symlink("app.log", folder.path().join("real/current.log")).expect("a link");
        let both = search(folder.path(), "", None);
        assert_eq!(both, ["real/app.log", "real/current.log"]);
    }

    #[test]
    fn path_covers_the_files_that_it_leads_to() {
        for (path, file, is_covered) in [
            ("/log/a", "/log/a/1/log.json", true),
            ("/log/a", "/log/ab/log.json", false),
            ("/log/a.txt", "/log/a.txt", true),
            ("/log/*.txt", "/log/a.txt", true),
            ("/log/*.txt", "/log/a.json", false),
            ("/log/db-*/out", "/log/db-1/out/0.log", true),
            ("/log/db-*/out", "/log/web-1/out/0.log", false),
            ("/log/**/a.txt", "/log/a.txt", true),
            ("/log/**/a.txt", "/log/1/2/a.txt", true),
            ("/log/**/a.txt", "/log/1/2/b.txt", false),
        ] {
            assert_eq!(SearchPath::new(path.as_ref(), None).covers(file.as_ref()), is_covered, "{path} {file}");
        }
    }
}
