//! Limits for the size of a template, and for the time, memory and stack that it takes.

use std::collections::BTreeSet;
use std::thread;

use minijinja::value::{Rest, Value, ValueKind, ValueOrKwargs};
use minijinja::{Environment, Error, ErrorKind, State, escape_formatter, filters};

use crate::filters::by_name;
use crate::syntax::{Token, tags};
use crate::templates::Problem;

/// The most steps for one text. Each 64 bytes of data count as a step, so this also limits the data to 6.4 MB.
pub(crate) const FUEL: u64 = 100_000;

/// The longest template, in bytes.
const MAX_LENGTH: usize = 64 * 1024;

/// The most operators in one tag. Each can add a level to the syntax tree, and compiling takes quadratic time in its depth.
const MAX_OPERATORS: usize = 500;

const OPERATORS: [&str; 16] = ["+", "-", "*", "/", "%", "~", "|", ".", "(", "[", "{", "and", "or", "not", "if", "is"];

/// The most levels of lists and maps in a value that is printed.
const MAX_DEPTH: usize = 64;

/// The widest indentation of `tojson`, which is allocated before it is charged.
const MAX_INDENT: usize = 16;

/// Enough for the deepest value that [`FUEL`] can build, also in a debug build. Only the pages in use take memory.
const STACK: usize = 128 * 1024 * 1024;

/// Sets the fuel, and charges for lists and maps before they are printed.
///
/// `minijinja` charges afterwards. That is too late for a list that holds the same large list many times.
pub(crate) fn register(environment: &mut Environment<'_>) {
    environment.set_fuel(Some(FUEL));
    environment.set_formatter(|output, state, value| {
        charge(state, value, 0)?;
        escape_formatter(output, state, value)
    });
    for (name, filter) in [
        ("join", Value::from_function(filters::join)),
        ("pprint", Value::from_function(filters::pprint)),
        ("string", Value::from_function(filters::string)),
        ("tojson", Value::from_function(tojson)),
        ("urlencode", Value::from_function(filters::urlencode)),
    ] {
        environment.add_filter(name, move |state: &mut State<'_, '_>, arguments: Rest<ValueOrKwargs>| {
            let arguments = arguments.into_values();
            arguments.iter().try_for_each(|argument| charge(state, argument, 0))?;
            filter.call(state, &arguments)
        });
    }
}

/// Charges for all that a list or map contains.
fn charge(state: &State<'_, '_>, value: &Value, depth: usize) -> Result<(), Error> {
    if !matches!(value.kind(), ValueKind::Seq | ValueKind::Iterable | ValueKind::Map) {
        return Ok(());
    }
    if depth == MAX_DEPTH {
        return Err(Error::new(ErrorKind::InvalidOperation, format!("a value has more than {MAX_DEPTH} levels")));
    }
    for key in value.try_iter()? {
        let mapped = (value.kind() == ValueKind::Map).then(|| value.get_item(&key)).transpose()?;
        for item in mapped.iter().chain([&key]) {
            state.consume_fuel(1 + item.as_str().map_or(0, str::len) as u64 / 64)?;
            charge(state, item, depth + 1)?;
        }
    }
    Ok(())
}

fn tojson(value: &Value, arguments: Rest<ValueOrKwargs>) -> Result<Value, Error> {
    let arguments = by_name(&["indent"], arguments)?;
    if arguments.peek::<usize>("indent").is_ok_and(|indent| indent > MAX_INDENT) {
        return Err(Error::new(ErrorKind::InvalidOperation, format!("the indentation is more than {MAX_INDENT}")));
    }
    filters::tojson(value, None, arguments)
}

/// Runs `work` on a thread with a large stack, because `minijinja` compiles, prints and drops by recursion.
pub(crate) fn on_large_stack<T: Send>(work: impl FnOnce() -> T + Send) -> Result<T, String> {
    thread::scope(|scope| {
        let thread = thread::Builder::new().name("template".to_owned()).stack_size(STACK).spawn_scoped(scope, work);
        let thread = thread.map_err(|error| format!("cannot start a thread: {error}"))?;
        thread.join().map_err(|_| "the template engine panicked".to_owned())
    })
}

/// Checks the limits that apply before a template is compiled.
pub(crate) fn check(source: &str) -> Result<(), Problem> {
    if source.len() > MAX_LENGTH {
        return Err(Problem { line: None, cause: format!("it has {} bytes; the limit is 64 KiB", source.len()) });
    }
    let at = |token: &Token<'_>, cause| Problem { line: Some(source[..token.end].lines().count()), cause };
    let tags = tags(source);
    for tag in &tags {
        if let Some(token) = tag.iter().filter(|token| OPERATORS.contains(&token.text)).nth(MAX_OPERATORS) {
            let cause = format!("a tag has more than {MAX_OPERATORS} operators, filters and brackets; split it");
            return Err(at(token, cause));
        }
    }
    match namespace_as_value(&tags) {
        None => Ok(()),
        Some(token) => {
            let name = token.text;
            Err(at(token, format!("the namespace `{name}` is used as a value; use its attributes: `{name}.NAME`")))
        }
    }
}

/// Finds a namespace that a statement uses as a whole. It could come to contain itself, and printing it would never end.
fn namespace_as_value<'a>(tags: &'a [Vec<Token<'a>>]) -> Option<&'a Token<'a>> {
    let assignments = || tags.iter().filter(|tag| tag.first().is_some_and(|token| token.text == "set"));
    let is_namespace = |tag: &&Vec<Token<'_>>| tag.get(3).is_some_and(|token| token.text == "namespace");
    let names: BTreeSet<&str> = assignments().filter(is_namespace).map(|tag| tag[1].text).collect();
    assignments().find_map(|tag| {
        let is_whole = |index: &usize| {
            let is_followed = tag.get(index + 1).is_some_and(|next| matches!(next.text, "." | "[" | "="));
            names.contains(tag[*index].text) && tag[index - 1].text != "." && !is_followed
        };
        (1..tag.len()).find(is_whole).map(|index| &tag[index])
    })
}
