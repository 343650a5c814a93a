//! Sources whose name only follows from their order, so that it cannot identify their cursor.

use std::cmp::Reverse;

use tidegate_event::Cursor;

/// A source with its default name. Its cursor follows its cluster or its path, under whichever name that was saved.
pub trait Unnamed: Send + Sync {
    /// Returns its cluster, which becomes part of its name if another source has that.
    fn cluster_name(&self) -> Option<&str>;

    /// Returns how well a cursor of any source fits it.
    fn fit(&self, cursor: &Cursor) -> Fit;
}

/// How well a cursor fits a source, from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fit {
    /// It is about another cluster.
    Foreign,
    /// It shows nothing, so only its name counts.
    Unknown,
    /// It has the name of the cluster.
    Cluster,
    /// It has one of the nodes or files.
    Subject,
    /// The source has written it with these settings.
    Exact,
}

/// Returns the name of a source whose default `name` is taken.
pub fn second_name(name: &str, cluster: &str) -> String {
    const MAX_NAME: usize = 128;
    let replace = |letter: char| if letter.is_ascii_alphanumeric() || ".-_".contains(letter) { letter } else { '-' };
    format!("{name}-{cluster}").chars().map(replace).take(MAX_NAME).collect()
}

/// Returns for each source the index of its cursor. Both are given with their names, and no cursor goes to two sources.
pub fn assign(sources: &[(&str, &dyn Unnamed)], cursors: &[(&str, &Cursor)]) -> Vec<Option<usize>> {
    let (mut assigned, mut is_taken) = (vec![None; sources.len()], vec![false; cursors.len()]);
    // Usually no name has changed, and then no other cursor must be parsed.
    for ((name, source), assigned) in sources.iter().zip(&mut assigned) {
        let own = cursors.iter().zip(&mut is_taken).enumerate().find(|(_, ((other, _), _))| other == name);
        if let Some((index, (_, is_taken))) = own.filter(|(_, ((_, cursor), _))| source.fit(cursor) == Fit::Exact) {
            (*assigned, *is_taken) = (Some(index), true);
        }
    }
    let mut pairs = Vec::new();
    for (number, (name, source)) in sources.iter().enumerate().filter(|(number, _)| assigned[*number].is_none()) {
        for (index, (saved_name, cursor)) in cursors.iter().enumerate().filter(|(index, _)| !is_taken[*index]) {
            let (fit, has_name) = (source.fit(cursor), name == saved_name);
            if fit > Fit::Unknown || (fit == Fit::Unknown && has_name) {
                pairs.push((Reverse((fit, has_name)), number, index));
            }
        }
    }
    pairs.sort_unstable();
    for (_, number, index) in pairs {
        if assigned[number].is_none() && !is_taken[index] {
            (assigned[number], is_taken[index]) = (Some(index), true);
        }
    }
    assigned
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A source whose cursor is `cluster@node`.
    struct Polling(&'static str, &'static str);

    impl Unnamed for Polling {
        fn cluster_name(&self) -> Option<&str> {
            Some(self.0)
        }

        fn fit(&self, cursor: &Cursor) -> Fit {
            match cursor.as_str().split_once('@').map(|(cluster, node)| (cluster == self.0, node == self.1)) {
                Some((true, true)) => Fit::Exact,
                Some((false, true)) => Fit::Subject,
                Some((true, false)) => Fit::Cluster,
                Some((false, false)) => Fit::Foreign,
                None => Fit::Unknown,
            }
        }
    }

    #[test]
    fn cursor_follows_the_nodes_then_the_cluster_then_the_name() {
        for (saved, expected) in [
            (["orders@a", "billing@b"], [Some(0), Some(1)]),
            (["billing@b", "orders@a"], [Some(1), Some(0)]),
            (["orders@b", "billing@a"], [Some(1), Some(0)]),
            (["billing@c", "shop@a"], [Some(1), Some(0)]),
            (["billing@b", "shop@c"], [None, Some(0)]),
            (["?", "shop@c"], [Some(0), None]),
            (["?", "orders@a"], [Some(1), None]),
        ] {
            let cursors = saved.map(Cursor::new);
            let sources: [(&str, &dyn Unnamed); 2] = [("1", &Polling("orders", "a")), ("2", &Polling("billing", "b"))];
            assert_eq!(assign(&sources, &[("1", &cursors[0]), ("2", &cursors[1])]), expected, "{saved:?}");
        }
    }
}
