//! Recognises the credentials of other services, which people paste into the wrong key.

use tidegate_base::Secret;
use tidegate_sink::Credential;

use crate::report::{Problem, Report};
use crate::{ConfigErrorKind, Registry, Section};

/// Warns about each secret of a sink that has the form of another credential. `own` are the credentials of this sink.
pub(crate) fn check(section: &Section<'_>, own: &[Credential], registry: &Registry) {
    // A proxy at another `endpoint` can have credentials of any form.
    if !section.report.reads_secrets || section.has("endpoint") {
        return;
    }
    for expected in own {
        let Some(key) = expected.key else { continue };
        let Some(text) = secret(section, key).and_then(|secret| secret.reveal().ok()) else { continue };
        if (expected.matches)(&text) {
            continue;
        }
        if let Some(found) = recognise(&text, key, own, registry) {
            let message = format!("`{key}` looks like {found}; expected {} ({})", expected.noun, section.label);
            section.report.warn(Problem::new(ConfigErrorKind::Secret, section.span_of(key), message));
        }
    }
}

/// Reads the secret of `key`. Errors go to a report of their own, because the factory of the sink has recorded them.
fn secret(section: &Section<'_>, key: &str) -> Option<Secret> {
    let report = Report::new(section.report.document);
    Section::new(&report, section.node, &[], "").common(key)
}

/// Returns the name of the credential with the form of `text`, which is the value of `key`.
fn recognise(text: &str, key: &str, own: &[Credential], registry: &Registry) -> Option<String> {
    let matches = |credential: &&Credential| (credential.matches)(text);
    if let Some(Credential { key: Some(right_key), noun, .. }) = own.iter().find(matches) {
        return Some(format!("{noun}, which belongs in `{right_key}`"));
    }
    let mut all = registry.sinks.values().flat_map(|entry| &entry.metadata.credentials);
    if let Some(found) = all.find(matches) {
        return Some(found.noun.to_owned());
    }
    // An unknown URL in a key for URLs may be that of a proxy or a compatible service.
    let is_url = text.starts_with("https://") || text.starts_with("http://");
    (is_url && !key.ends_with("url")).then(|| "a URL".to_owned())
}
