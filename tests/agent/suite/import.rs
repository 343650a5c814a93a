//! `tidegate import`.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use crate::common::site::Site;
use crate::common::{assert_contains, run};

const EXAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../crates/import/tests/example/alertmanager.yml");

#[test]
fn the_imported_file_is_valid_and_private_and_never_replaces_another() {
    let site = Site::new("");
    let file = site.path("imported.toml").display().to_string();
    let imported = run(&["import", EXAMPLE, "--output", &file]);
    assert_eq!(imported.code, Some(0), "{imported:?}");
    assert_contains(&imported.stdout, &["NO DESTINATION", "wechat_configs", "tidegate check "]);
    assert_contains(
        &imported.stdout,
        &["3. switch to test destinations", "docs/sources/alertmanager.md in the repository\n  4. "],
    );
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    let checked = run(&["check", &file]);
    assert_eq!(checked.code, Some(0), "{checked:?}");
    assert_contains(&checked.stdout, &["warning: The receiver `billing` has lost receivers[5].wechat_configs."]);

    site.write("imported.toml", "# edited");
    assert_contains(&run(&["import", EXAMPLE, "--output", &file]).stderr, &["exists already"]);
    assert_eq!(fs::read_to_string(&file).unwrap(), "# edited");
}
