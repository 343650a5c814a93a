//! Converts the route tree into routes that are independent of each other.

use crate::error::{ImportError, ImportErrorKind, Result};
use crate::leftover;
use crate::matcher::Matcher;
use crate::note::{NoteKind, Notes};
use crate::route::Route;

/// The most comparisons of matchers, enough for about 2,000 siblings. Each route is compared with all earlier ones.
const MAX_COMPARISONS: usize = 10_000_000;

/// A route and the alerts that its receiver gets through it.
pub(crate) struct FlatRoute<'a> {
    pub(crate) route: &'a Route<'a>,
    pub(crate) matchers: Vec<&'a Matcher>,
    pub(crate) except: Vec<&'a [Matcher]>,
    /// Whether its alerts can also reach a later route.
    pub(crate) continues: bool,
}

/// Returns the reachable routes, in the order in which Alertmanager tries them.
pub(crate) fn flatten<'a>(root: &'a Route<'a>, notes: &mut Notes) -> Result<Vec<FlatRoute<'a>>> {
    let mut walk = Walk { routes: Vec::new(), comparisons: 0, notes };
    walk.visit(FlatRoute { route: root, matchers: Vec::new(), except: Vec::new(), continues: false })?;
    Ok(walk.routes)
}

impl FlatRoute<'_> {
    fn contradicts(&self, matchers: &[Matcher]) -> bool {
        matchers.iter().any(|other| self.matchers.iter().any(|own| own.contradicts(other)))
    }

    fn implies(&self, matchers: &[Matcher]) -> bool {
        matchers.iter().all(|other| self.matchers.contains(&other))
    }
}

struct Walk<'a, 'n> {
    routes: Vec<FlatRoute<'a>>,
    comparisons: usize,
    notes: &'n mut Notes,
}

impl<'a> Walk<'a, '_> {
    fn visit(&mut self, mut flat: FlatRoute<'a>) -> Result<()> {
        let Route { field, children, .. } = flat.route;
        if !self.simplify(&mut flat)? {
            let message = "No alert reaches these routes: an earlier route matches first, or the matchers conflict.";
            self.notes.add(NoteKind::NotConverted, &field.path, message);
            leftover::skip(field);
            return Ok(());
        }
        for route in children {
            let matchers = flat.matchers.iter().copied().chain(&route.matchers).collect();
            let continues = flat.continues || route.continues;
            self.visit(FlatRoute { route, matchers, except: flat.except.clone(), continues })?;
            if !route.continues {
                flat.except.push(&route.matchers);
            }
        }
        // `continue` passes an alert to later siblings, but never back to the parent.
        flat.except.extend(children.iter().filter(|child| child.continues).map(|child| child.matchers.as_slice()));
        if self.simplify(&mut flat)? {
            self.routes.push(flat);
        } else {
            let message = "These routes send nothing themselves: a child route matches all their alerts.";
            self.notes.add(NoteKind::NotConverted, &field.path, message);
        }
        Ok(())
    }

    /// Removes the exceptions that cannot apply. Returns `false` if the route is unreachable.
    fn simplify(&mut self, flat: &mut FlatRoute<'a>) -> Result<bool> {
        let others = flat.route.matchers.len() + flat.except.iter().map(|entry| entry.len().max(1)).sum::<usize>();
        self.comparisons = self.comparisons.saturating_add(others.saturating_mul(flat.matchers.len().max(1)));
        if self.comparisons > MAX_COMPARISONS {
            let message = "too many routes and matchers; the limit is about 2,000 routes on one level";
            return Err(ImportError::at(ImportErrorKind::Limit, flat.route.field.node.line, message));
        }
        flat.except = flat.except.iter().copied().filter(|entry| !flat.contradicts(entry)).collect();
        Ok(!flat.contradicts(&flat.route.matchers) && !flat.except.iter().any(|entry| flat.implies(entry)))
    }
}
