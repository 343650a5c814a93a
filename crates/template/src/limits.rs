//! Limits for the size of a template, and for the time, memory and stack that it takes.
//!
//! The limit on steps does not interrupt a single operation. Converting a huge list to text, as in `([1] * 99999999) ~
//! ''`, can hang the agent or exhaust its memory.

use std::thread;

use minijinja::value::{Rest, Value, ValueKind, ValueOrKwargs};
use minijinja::{Environment, Error, State, escape_formatter, filters, tests};

use crate::filters::{by_name, invalid};
use crate::rewrite::{FACTOR_FILTER, STORED_FILTER};
use crate::syntax::{Token, tags};
use crate::templates::Problem;

/// The most steps for one text. Each 64 bytes of data count as a step, so this also limits the data to 6.4 MB.
pub(crate) const FUEL: u64 = 100_000;

/// The longest template, in bytes.
const MAX_LENGTH: usize = 64 * 1024;

/// The most operators in one tag. Each can add a level to the syntax tree, and compiling takes quadratic time in its depth.
const MAX_OPERATORS: usize = 500;

const OPERATORS: [&str; 16] = ["+", "-", "*", "/", "%", "~", "|", ".", "(", "[", "{", "and", "or", "not", "if", "is"];

/// The most levels of lists and maps in a value that is printed or assigned.
const MAX_DEPTH: usize = 64;

/// The largest list that `*` repeats, in steps. `minijinja` charges for the copies as if they were empty.
const MAX_REPEATED: u64 = 64;

/// The items of an assigned value that count as one step. A loop that appends to a list assigns all of it each time.
const ITEMS_PER_STEP: u64 = 64;

/// The widest indentation of `tojson`, which is allocated before it is charged.
const MAX_INDENT: usize = 16;

/// Enough for the deepest value that [`FUEL`] can build, also in a debug build. Only the pages in use take memory.
const STACK: usize = 128 * 1024 * 1024;

pub(crate) const PANICKED: &str = "the template engine panicked";

/// Sets the fuel, and charges for lists and maps before they are printed.
///
/// `minijinja` charges afterwards. That is too late for a list that holds the same large list many times.
pub(crate) fn register(environment: &mut Environment<'_>) {
    environment.set_fuel(Some(FUEL));
    environment.set_formatter(|output, state, value| {
        charge(state, value)?;
        escape_formatter(output, state, value)
    });
    environment.add_filter(&FACTOR_FILTER[1..], factor);
    environment.add_filter(&STORED_FILTER[1..], stored);
    for (name, filter) in [
        ("join", Value::from_function(filters::join)),
        ("pprint", Value::from_function(filters::pprint)),
        ("string", Value::from_function(filters::string)),
        ("tojson", Value::from_function(tojson)),
        ("urlencode", Value::from_function(filters::urlencode)),
    ] {
        environment.add_filter(name, move |state: &mut State<'_, '_>, arguments: Rest<ValueOrKwargs>| {
            let arguments = arguments.into_values();
            arguments.iter().try_for_each(|argument| charge(state, argument))?;
            filter.call(state, &arguments)
        });
    }
}

/// Charges for all that a list or map contains.
fn charge(state: &State<'_, '_>, value: &Value) -> Result<(), Error> {
    visit_items(value, 0, &mut |item| state.consume_fuel(steps(item)))
}

/// Checks an operand of `*`, and returns it.
fn factor(value: &Value) -> Result<Value, Error> {
    let mut size = 0;
    visit_items(value, 0, &mut |item| {
        size += steps(item);
        if size > MAX_REPEATED {
            return Err(invalid(format!("`*` repeats a list of more than {MAX_REPEATED} items or 4 KiB")));
        }
        Ok(())
    })?;
    Ok(value.clone())
}

/// Checks the value of a `set`, and returns it. `namespaces` are those whose attributes it sets.
fn stored(state: &State<'_, '_>, value: &Value, Rest(namespaces): Rest<Value>) -> Result<Value, Error> {
    let mut size = 0;
    let mut check = |item: &Value| {
        // Printing it would never end.
        if namespaces.iter().any(|namespace| tests::is_sameas(namespace, item)) {
            return Err(invalid("a namespace cannot contain itself".to_owned()));
        }
        size += steps(item);
        state.consume_fuel(size / ITEMS_PER_STEP)?;
        size %= ITEMS_PER_STEP;
        Ok(())
    };
    check(value)?;
    visit_items(value, 0, &mut check)?;
    Ok(value.clone())
}

/// Returns the cost of a value without its items.
fn steps(value: &Value) -> u64 {
    1 + value.as_str().map_or(0, str::len) as u64 / 64
}

/// Calls `visit` for the keys and values at all levels of a list or map.
fn visit_items(value: &Value, depth: usize, visit: &mut impl FnMut(&Value) -> Result<(), Error>) -> Result<(), Error> {
    if !matches!(value.kind(), ValueKind::Seq | ValueKind::Iterable | ValueKind::Map) {
        return Ok(());
    }
    if depth == MAX_DEPTH {
        return Err(invalid(format!("a value has more than {MAX_DEPTH} levels")));
    }
    for key in value.try_iter().into_iter().flatten() {
        let mapped = (value.kind() == ValueKind::Map).then(|| value.get_item(&key)).transpose()?;
        for item in mapped.iter().chain([&key]) {
            visit(item)?;
            visit_items(item, depth + 1, visit)?;
        }
    }
    Ok(())
}

fn tojson(value: &Value, arguments: Rest<ValueOrKwargs>) -> Result<Value, Error> {
    let arguments = by_name(&["indent"], arguments)?;
    if arguments.peek::<usize>("indent").is_ok_and(|indent| indent > MAX_INDENT) {
        return Err(invalid(format!("the indentation is more than {MAX_INDENT}")));
    }
    filters::tojson(value, None, arguments)
}

/// Runs `work` on a thread with a large stack, because `minijinja` compiles, prints and drops by recursion.
pub(crate) fn on_large_stack<T: Send>(work: impl FnOnce() -> T + Send) -> Result<T, String> {
    thread::scope(|scope| {
        let thread = large_thread().spawn_scoped(scope, work);
        let thread = thread.map_err(|error| format!("cannot start a thread: {error}"))?;
        thread.join().map_err(|_| PANICKED.to_owned())
    })
}

pub(crate) fn large_thread() -> thread::Builder {
    thread::Builder::new().name("template".to_owned()).stack_size(STACK)
}

/// Checks the limits that apply before a template is compiled.
pub(crate) fn check(source: &str) -> Result<(), Problem> {
    if source.len() > MAX_LENGTH {
        return Err(Problem { line: None, cause: format!("it has {} bytes; the limit is 64 KiB", source.len()) });
    }
    let at = |token: &Token<'_>, cause| Problem { line: Some(source[..token.end].lines().count()), cause };
    for tag in tags(source) {
        if let Some(token) = tag.iter().filter(|token| OPERATORS.contains(&token.text)).nth(MAX_OPERATORS) {
            let cause = format!("a tag has more than {MAX_OPERATORS} operators, filters and brackets; split it");
            return Err(at(token, cause));
        }
    }
    Ok(())
}
