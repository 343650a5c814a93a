//! Random changes to a valid file: no panics, all errors lie in the file, and no secret is printed.

use proptest::prelude::*;
use tidegate_config::{Config, ConfigErrors, Registry};

use crate::pager;

const FULL: &str = include_str!("full.toml");

/// Damage by a typing error or a disk.
#[derive(Debug, Clone)]
enum Damage {
    Remove { at: usize, length: usize },
    Insert { at: usize, text: String },
    Repeat { at: usize, length: usize },
    Swap { at: usize, with: usize },
}

fn damage() -> impl Strategy<Value = Damage> {
    let offset = || 0..FULL.len();
    let text = prop_oneof![
        "[\\PC\n]{0,6}",
        prop::sample::select(vec![
            "\"", "'", "\"\"\"", "[", "]]", "{", "}", "=", "#", "\r", "\n", "\u{0}", "ä", "-", "1e999", "nan"
        ])
        .prop_map(str::to_owned),
    ];
    prop_oneof![
        (offset(), 1_usize..20).prop_map(|(at, length)| Damage::Remove { at, length }),
        (offset(), text).prop_map(|(at, text)| Damage::Insert { at, text }),
        (offset(), 1_usize..80).prop_map(|(at, length)| Damage::Repeat { at, length }),
        (offset(), offset()).prop_map(|(at, with)| Damage::Swap { at, with }),
    ]
}

fn apply(text: &str, damage: &Damage) -> String {
    let mut letters: Vec<char> = text.chars().collect();
    let within = |at: usize| at.min(letters.len());
    match damage {
        Damage::Remove { at, length } => drop(letters.drain(within(*at)..within(at + length))),
        Damage::Insert { at, text } => {
            let at = within(*at);
            drop(letters.splice(at..at, text.chars()));
        }
        Damage::Repeat { at, length } => {
            let part: Vec<char> = letters[within(*at)..within(at + length)].to_vec();
            let at = within(at + length);
            drop(letters.splice(at..at, part));
        }
        Damage::Swap { at, with } if *at < letters.len() && *with < letters.len() => letters.swap(*at, *with),
        Damage::Swap { .. } => {}
    }
    letters.into_iter().collect()
}

fn build(text: &str, registry: &Registry) -> Result<(), ConfigErrors> {
    Config::parse("tidegate.toml", text)?.build(registry).map(drop)
}

thread_local! {
    /// Shared by all cases, as its screen has a thread.
    static REGISTRY: Registry = pager::registry();
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 800, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn errors_lie_in_the_damaged_file(damages in prop::collection::vec(damage(), 1..4)) {
        let text = damages.iter().fold(FULL.to_owned(), |text, damage| apply(&text, damage));
        if let Err(errors) = REGISTRY.with(|registry| build(&text, registry)) {
            prop_assert!(errors.iter().len() > 0);
            let lines: Vec<&str> = text.split('\n').collect();
            for error in errors.iter() {
                let (Some(line), Some(column)) = (error.line(), error.column()) else { continue };
                prop_assert!((1..=lines.len()).contains(&line), "{error}");
                prop_assert!((1..=lines[line - 1].chars().count() + 1).contains(&column), "{error}");
                prop_assert!(!error.to_string().contains('\n'), "{error:?}");
            }
            prop_assert!(errors.to_string().lines().count() < 2_000);
        }
    }

    #[test]
    fn secrets_under_misspelt_keys_are_masked(
        line in 0_usize..60,
        at in 0_usize..8,
        letter in "[a-z_]",
        quoted in any::<bool>(),
    ) {
        let pin = if quoted { "pin = \"xoxb-1\" # was xoxb-1" } else { "pin = [\"xoxb-1\", { env = \"xoxb-1\", file = 5 }]" };
        let text = FULL.replace("pin = { env = \"PATH\" }", pin);
        let mistyped = |(number, text): (usize, &str)| {
            let key = text.find('=').unwrap_or(text.len());
            let at = at.min(key);
            if number == line { format!("{}{letter}{}\n", &text[..at], &text[at..]) } else { format!("{text}\n") }
        };
        let text: String = text.lines().enumerate().map(mistyped).collect();
        if let Err(errors) = REGISTRY.with(|registry| build(&text, registry)) {
            prop_assert!(!errors.to_string().contains("xoxb"), "{errors}");
            prop_assert!(!format!("{errors:?}").contains("xoxb"), "{errors:?}");
        }
    }

    #[test]
    fn accepts_any_text_without_panicking(text in "\\PC{0,300}") {
        let _ = REGISTRY.with(|registry| build(&text, registry));
    }
}
