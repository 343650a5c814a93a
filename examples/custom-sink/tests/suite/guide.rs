//! The code in `docs/extend.md` is quoted from the examples.

const GUIDE: &str = include_str!("../../../../docs/extend.md");

/// The files that the guide quotes.
const FILES: [&str; 19] = [
    include_str!("../../pager.toml"),
    include_str!("../../src/lib.rs"),
    include_str!("../../src/listener.rs"),
    include_str!("../../src/pager.rs"),
    include_str!("conformance.rs"),
    include_str!("mock.rs"),
    include_str!("router.rs"),
    include_str!("../../../custom-agent/src/main.rs"),
    include_str!("../../../custom-detector/src/lib.rs"),
    include_str!("../../../custom-detector/src/main.rs"),
    include_str!("../../../custom-detector/tidegate.toml"),
    include_str!("../../../platform/src/platform.rs"),
    include_str!("../../../platform/src/tenant.rs"),
    include_str!("../../../service/src/detector.rs"),
    include_str!("../../../service/src/lib.rs"),
    include_str!("../../../service/src/routes.rs"),
    include_str!("../../../service/src/sink.rs"),
    include_str!("../../../service/src/sink/tests.rs"),
    include_str!("../../../service/src/source.rs"),
];

#[test]
fn the_readme_quotes_the_example_of_a_cluster() {
    let (_, code) = include_str!("../../../embed/src/bin/cluster.rs").split_once("\n\n").expect("a first comment");
    assert!(include_str!("../../../../README.md").contains(&format!("```rust\n{code}```")));
}

#[test]
fn the_crate_page_quotes_the_example_of_an_alert() {
    let program = include_str!("../../../embed/src/bin/alert.rs");
    let (_, code) = program.split_once("\n\n").expect("a first comment");
    let page = include_str!("../../../../crates/tidegate/src/lib.rs");
    let lines = page.lines().filter_map(|line| line.strip_prefix("//!"));
    let page = lines.map(|line| line.strip_prefix(' ').unwrap_or(line)).collect::<Vec<_>>().join("\n");
    assert!(page.contains(code), "the documentation of the crate tidegate");
}

#[test]
fn the_guide_quotes_the_examples() {
    let blocks = GUIDE.split("\n```").skip(1).step_by(2);
    let quotes: Vec<&str> = blocks
        .filter(|block| block.starts_with("rust") || block.starts_with("toml,fragment"))
        .filter_map(|block| block.split_once('\n').map(|(_, quote)| quote))
        .collect();
    assert!(quotes.len() >= 8, "only {} quotes found", quotes.len());
    for quote in quotes {
        assert!(FILES.iter().any(|file| file.contains(quote)), "not in the examples:\n{quote}");
    }
}
