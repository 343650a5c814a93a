//! The generated parts of the manual.

use std::fs;
use std::path::{Path, PathBuf};

const DOCS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs");
const END: &str = "<!-- end -->";

/// Returns the Markdown files below a directory.
pub fn pages(directory: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(directory).expect("readable").map(|entry| entry.expect("readable").path());
    let paths = paths.flat_map(|path| if path.is_dir() { pages(&path) } else { vec![path] });
    paths.filter(|path| path.extension().is_some_and(|extension| extension == "md")).collect()
}

/// Compares the text after `<!-- generated: NAME -->` with `text`, whose links are relative to `docs`.
///
/// With `TIDEGATE_GOLDEN` set, it writes the text instead.
#[track_caller]
pub fn check_generated(name: &str, text: &str) {
    let start = format!("<!-- generated: {name} -->\n");
    let read = |path: &Path| fs::read_to_string(path).expect("readable");
    let mut found = pages(Path::new(DOCS));
    found.retain(|path| read(path).contains(&start));
    let [path] = &found[..] else { panic!("exactly one page must have {start}, but these do: {found:?}") };

    let depth = path.strip_prefix(DOCS).expect("below docs").components().count() - 1;
    let text = format!("\n{}\n\n", text.trim().replace("](", &format!("]({}", "../".repeat(depth))));
    let page = read(path);
    let (before, rest) = page.split_once(&start).expect("the start marker");
    let (saved, after) = rest.split_once(END).expect("the end marker");
    if saved != text && std::env::var_os("TIDEGATE_GOLDEN").is_some() {
        return fs::write(path, [before, &start, &text, END, after].concat()).expect("writable");
    }
    assert_eq!(saved, text, "{} is out of date; run this test with TIDEGATE_GOLDEN=1", path.display());
}

/// Returns a Markdown table.
pub fn table<const N: usize>(header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let line = |cells: [String; N]| format!("| {} |\n", cells.map(|cell| cell.replace('|', "\\|")).join(" | "));
    let rows: String = rows.into_iter().map(line).collect();
    format!("{}{}|\n{rows}", line(header.map(str::to_owned)), "|---".repeat(N))
}
