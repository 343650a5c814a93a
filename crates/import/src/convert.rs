//! Converts the sections of the file.

use crate::duration::{self, DAY, MINUTE, SECOND};
use crate::error::Result;
use crate::field::{Field, by_name};
use crate::files::Files;
use crate::flatten::flatten;
use crate::interval::Intervals;
use crate::note::{self, NoteKind, Notes};
use crate::receiver::{self, Context};
use crate::route::Route;
use crate::texts::Texts;
use crate::toml::Toml;
use crate::{Import, leftover, matcher};

pub(crate) fn convert(root: &Field<'_>, files: Files<'_>) -> Result<Import> {
    let (mut body, mut notes) = (Toml::default(), Notes::default());
    let (global, receivers) = (root.get("global")?, root.list("receivers")?);
    let tree = Route::root(root.require("route")?, &by_name(&receivers)?)?;
    let routes = flatten(&tree, &mut notes)?;
    let intervals = Intervals::read(root, &routes, &mut notes)?;
    let texts = Texts::read(root, files, &mut notes)?;

    write_source(global.as_ref(), &mut body, &mut notes)?;
    receiver::write(&receivers, &Context { global, routes, intervals, texts, files }, &mut body, &mut notes)?;
    for rule in root.list("inhibit_rules")? {
        write_inhibit(&rule, &mut body)?;
    }
    leftover::list(root, &mut notes);

    let (mut file, notes) = (Toml::default(), notes.finish());
    file.comment("Imported from Alertmanager. To validate this file: tidegate check");
    file.comment("Paths such as route.routes[0] refer to the original file, and count from 0.");
    file.comment("");
    note::report(&notes).lines().for_each(|line| file.comment(line));
    file.append(&body)?;
    Ok(Import { toml: file.text, notes })
}

fn write_source(global: Option<&Field<'_>>, toml: &mut Toml, notes: &mut Notes) -> Result<()> {
    let found = global.map_or(Ok(None), |global| global.read("resolve_timeout", duration::read))?.unwrap_or(5 * MINUTE);
    let timeout = found.clamp(SECOND, 7 * DAY);
    if timeout != found {
        let message = format!("`resolve_timeout` is now {}; tidegate accepts 1s to 7d.", duration::format(timeout));
        notes.add(NoteKind::Difference, "global.resolve_timeout", &message);
    }
    toml.table(
        "[status]",
        "The address for prometheus.yml. Other machines need another address and `[intake] token`.",
    )?;
    toml.string("listen", "127.0.0.1:2115");
    toml.table("[[source]]", "Accepts alerts from Prometheus.")?;
    toml.string("type", "alertmanager");
    toml.string("resolve_timeout", &duration::format(timeout));
    Ok(())
}

fn write_inhibit(rule: &Field<'_>, toml: &mut Toml) -> Result<()> {
    toml.table("[[inhibit]]", &format!("From {}", rule.path))?;
    for side in ["source", "target"] {
        let matchers = matcher::join(&matcher::read(rule, &format!("{side}_"))?);
        toml.string(side, if matchers.is_empty() { "alertname=~\".*\"" } else { &matchers });
    }
    if let Some(labels) = rule.read("equal", Field::texts)? {
        toml.list("equal", &labels);
    }
    Ok(())
}
