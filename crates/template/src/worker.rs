//! A thread with a large stack that is reused, because starting one takes much longer than rendering a text.

use std::cell::Cell;
use std::sync::mpsc::{self, Sender};

use crate::limits::{PANICKED, large_thread};

type Job = Box<dyn FnOnce() + Send>;

thread_local! {
    /// Each calling thread has its own worker, so that callers do not wait for each other. It ends with the caller.
    static WORKER: Cell<Option<Sender<Job>>> = const { Cell::new(None) };
}

/// Runs `work` on the worker, and waits for the result. After a panic, the next call starts another worker.
pub(crate) fn run<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, String> {
    let worker = WORKER.take().map_or_else(start, Ok)?;
    let (reply, result) = mpsc::sync_channel(1);
    worker.send(Box::new(move || drop(reply.send(work())))).map_err(|_| PANICKED)?;
    let result = result.recv().map_err(|_| PANICKED)?;
    WORKER.set(Some(worker));
    Ok(result)
}

fn start() -> Result<Sender<Job>, String> {
    let (worker, jobs) = mpsc::channel::<Job>();
    let thread = large_thread().spawn(move || jobs.into_iter().for_each(|job| job()));
    thread.map(|_| worker).map_err(|error| format!("cannot start a thread: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_thread_is_reused_until_it_panics() {
        let id = || run(|| std::thread::current().id()).expect("a result");
        let first = id();
        assert_eq!(id(), first);
        assert!(run::<()>(|| panic!("on purpose")).is_err());
        assert_ne!(id(), first);
    }
}
