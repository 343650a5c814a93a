//! The example file.

use tidegate_import::from_alertmanager;

use crate::{import, parse};

const YAML: &str = include_str!("../example/alertmanager.yml");
const TOML: &str = include_str!("../example/tidegate.toml");

#[test]
fn converts_the_example_in_each_encoding() {
    let windows = format!("\u{FEFF}{}", YAML.replace('\n', "\r\n"));
    let utf16 = |unit: fn(u16) -> [u8; 2]| windows.encode_utf16().flat_map(unit).collect::<Vec<_>>();
    for bytes in [YAML.as_bytes(), windows.as_bytes(), &utf16(u16::to_le_bytes), &utf16(u16::to_be_bytes)] {
        assert_eq!(from_alertmanager(bytes).unwrap().toml(), TOML);
    }
    for without_mark in [&utf16(u16::to_le_bytes)[2..], &utf16(u16::to_be_bytes)[2..]] {
        let error = from_alertmanager(without_mark).unwrap_err().to_string();
        assert_eq!(error, "line 1: found bytes that are not text; save the file as UTF-8");
    }
}

#[test]
fn notes_contain_no_secrets() {
    let import = import(&format!("{YAML}token:made-up: made-up\n"));
    let text = format!("{import:?}{}", import.report());
    assert!(text.contains("token…") && !text.contains("made-up") && !text.contains("abcdef"), "{text}");
}

#[test]
fn damaged_files_give_an_error_or_valid_toml() {
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..300 {
        let mut yaml = YAML.to_owned();
        yaml.insert(
            random.usize(..YAML.len()),
            random.choice("\"'\\\n\r{[*&:,é\u{7F}".chars().collect::<Vec<_>>()).unwrap(),
        );
        if let Ok(import) = from_alertmanager(yaml.as_bytes()) {
            parse(&import);
        }
    }
}
