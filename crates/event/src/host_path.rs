//! The paths of a machine, which a pod has below `/host`. People on that machine know them without this prefix.

const PREFIX: &str = "/host";

/// Returns whether a text has a path below `/host`.
pub fn has_host_path(text: &str) -> bool {
    starts(text).next().is_some()
}

/// Returns a text whose paths below `/host` are those of the machine.
pub fn without_host_paths(text: &str) -> String {
    let (mut result, mut copied) = (String::new(), 0);
    for start in starts(text) {
        result.push_str(&text[copied..start]);
        copied = start + PREFIX.len();
        if !text[copied..].starts_with('/') {
            result.push('/');
        }
    }
    result + &text[copied..]
}

fn starts(text: &str) -> impl Iterator<Item = usize> {
    text.match_indices(PREFIX).map(|(start, _)| start).filter(|start| {
        let (before, after) = (&text[..*start], &text[start + PREFIX.len()..]);
        let ends = after.strip_prefix('.').unwrap_or(after).chars().next().is_none_or(|next| " '`),:".contains(next));
        before.chars().next_back().is_none_or(|last| " '`(".contains(last)) && (after.starts_with('/') || ends)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_directory_of_a_path_is_removed() {
        for (text, expected) in [
            ("/host/var/log on a: `du '/host/my data'`", "/var/log on a: `du '/my data'`"),
            ("`du /host` fills /host.", "`du /` fills /."),
            ("/host/host/a", "/host/a"),
            ("/hosts/a /host.d /data/host/a http://host/a", "/hosts/a /host.d /data/host/a http://host/a"),
        ] {
            assert_eq!(without_host_paths(text), expected);
            assert_eq!(has_host_path(text), text != expected, "{text}");
        }
    }
}
