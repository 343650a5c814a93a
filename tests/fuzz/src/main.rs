//! Runs the fuzzer named in `FUZZER`. `tests/fuzz/run` starts it.
#![no_main]

use std::sync::LazyLock;

static CHECK: LazyLock<tidegate_fuzz::Check> = LazyLock::new(|| {
    let name = std::env::var("FUZZER").expect("FUZZER is the name of a fuzzer");
    tidegate_fuzz::find(&name).expect("a fuzzer with this name")
});

libfuzzer_sys::fuzz_target!(|input: &[u8]| CHECK(input));
