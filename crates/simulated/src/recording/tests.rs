use super::*;

#[test]
fn errors_name_the_line_the_field_and_what_is_valid() {
    let valid = r#"{"at":0,"node":"10.0.0.1","error":"no answer"}"#;
    for (line, message) in [
        ("{", "invalid JSON: EOF while parsing an object at column 1"),
        ("7", "expected a JSON object, found 7"),
        (r#"{"node":"a"}"#, "`at` is missing; expected the seconds since the start, such as 12.5"),
        (r#"{"at":-1}"#, "`at` is -1; expected the seconds since the start, such as 12.5"),
        (
            r#"{"at":1}"#,
            "expected one of the fields `gossip`, `status`, `error`, `path`, `log`, `certificate`, `time`, `event`",
        ),
        (r#"{"at":1,"error":"no answer"}"#, "`node` is missing; expected an address, such as \"10.0.0.1:2113\""),
        (
            r#"{"at":1,"node":"a","error":"gone"}"#,
            "`error` is \"gone\"; expected \"connection refused\", \"connection reset\", \"no answer\", \"TLS failed\" or \
             \"invalid response\"",
        ),
        (r#"{"at":1,"node":"a","status":99}"#, "`status` is 99; expected an HTTP status, such as 503"),
        (r#"{"at":1,"node":"a","gossip":[]}"#, "`gossip` is []; expected an object with the list `members`"),
        (r#"{"at":1,"node":"a","path":"info"}"#, "`path` is \"info\"; expected a path, such as \"/metrics\""),
        (r#"{"at":1,"node":"a","path":"/info","status":200}"#, "`body` is missing; expected a text"),
        (r#"{"at":1,"node":"a","log":"text"}"#, "`log` is \"text\"; expected a JSON object"),
        (r#"{"at":1,"time":"noon"}"#, "`time` is \"noon\"; expected a date and time, such as \"2027-01-31T12:00:00Z\""),
    ] {
        let error = Recording::parse(&format!("{valid}\n\n{line}\n")).expect_err(line);
        assert_eq!(error.to_string(), format!("line 3: {message}"));
        assert_eq!(error.kind(), SimulatedErrorKind::InvalidRecording);
    }
    let error = Recording::parse("").expect_err("empty");
    assert!(error.to_string().starts_with("the recording has no response of a node, such as {"), "{error}");
    let error = Recording::read("no/such.jsonl").expect_err("no file");
    assert!(error.to_string().starts_with("no/such.jsonl cannot be read: "), "{error}");
}

#[test]
fn nodes_are_sorted_and_limited() {
    let text = |count: u32| {
        (10..10 + count).rev().fold(String::new(), |text, node| {
            text + &format!("{{\"at\":0,\"node\":\"n{node}\",\"error\":\"no answer\"}}\n")
        })
    };
    let recording = Recording::parse(&text(3)).expect("valid");
    assert_eq!(recording.nodes(), ["n10:2113", "n11:2113", "n12:2113"].map(Name::from));
    assert_eq!(recording.number(&"n11:2113".into()), 2);
    let error = Recording::parse(&text(33)).expect_err("too many");
    assert_eq!(error.to_string(), "the recording has 33 nodes; the limit is 32");
}

#[test]
fn long_times_without_a_change_are_shortened() {
    let event = |at: u64| format!("{{\"at\":{at},\"event\":\"{at}\"}}\n");
    let text = event(36_000) + &event(500) + r#"{"at":100,"node":"a","status":503}"#;
    let recording = Recording::parse(&text).expect("valid");
    assert_eq!(recording.nodes(), ["a:2113".into()]);
    let scenes: Vec<(u64, String)> =
        recording.scenes().iter().map(|scene| (scene.at.as_secs(), scene.title.to_string())).collect();
    let expected = [
        (0, "The nodes repeat their first responses"),
        (90, "The recording begins"),
        (490, "500"),
        (1_690, "36000"),
        (1_690, "The nodes repeat their last responses"),
    ];
    assert_eq!(scenes, expected.map(|(at, title)| (at, title.to_owned())));
    assert_eq!(recording.duration(), Duration::from_secs(1_810));
}

#[test]
fn hosts_are_replaced_consistently() {
    let mut addresses = addresses::Addresses::default();
    for (address, replaced) in [
        ("db1.example.net:2113", "node1:2113"),
        ("192.168.7.1:2113", "10.0.0.1:2113"),
        ("[fd00::2]:2114", "10.0.0.2:2114"),
        ("DB1.example.net:2115", "node1:2115"),
    ] {
        assert_eq!(addresses.replace(address), replaced);
    }
    let mut gossip = serde_json::json!({
        "serverIp": "192.168.7.1",
        "members": [{ "httpEndPointIp": "fd00::2", "internalHttpEndPointIp": "db2.example.net", "state": "Leader" }]
    });
    addresses.replace_all(&mut gossip);
    let expected = serde_json::json!({
        "serverIp": "10.0.0.1",
        "members": [{ "httpEndPointIp": "10.0.0.2", "internalHttpEndPointIp": "node2", "state": "Leader" }]
    });
    assert_eq!(gossip, expected);
}

#[test]
fn hosts_are_replaced_in_texts() {
    let mut addresses = addresses::Addresses::default();
    for node in ["db1.example.net:2113", "orders:2113"] {
        addresses.replace(node);
    }
    let text = r#"peer="fd00::2" [192.168.7.1:1112]\n192.168.7.1. DB1.example.net: https://intern/a orders:2113"#;
    let replaced = r#"peer="10.0.0.1" [10.0.0.2:1112]\n10.0.0.2. node1: https://node3/a node2:2113"#;
    assert_eq!(addresses.replace_in_text(text), replaced);
    let unchanged = r#"a{stream="orders",position="C:12/P:12",größe="24.10.14"} 0.5"#;
    assert_eq!(addresses.replace_in_text(unchanged), unchanged);
}

#[test]
fn accepts_files_of_windows_and_a_last_line_that_is_cut_off() {
    let text = "\u{feff}{\"at\":0,\"node\":\"a\",\"status\":503}\r\n{\"at\":12.5,\"node\":\"b\",\"status\":503}";
    for end in text.find('\r').expect("two lines")..=text.len() {
        let recording = Recording::parse(&text[..end]).expect(&text[..end]);
        assert_eq!(recording.nodes().len(), if end == text.len() { 2 } else { 1 });
    }
}

#[test]
fn invalid_bytes_are_an_error_unless_the_file_is_cut_off() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let read = |end: &[u8]| {
        let start = b"{\"at\":0,\"node\":\"a\",\"status\":503}\n{\"at\":1,\"event\":\"caf";
        std::fs::write(&file, [start, end].concat()).expect("written");
        Recording::read(&file)
    };
    assert_eq!(read(b"\xc3").expect("only cut off").nodes().len(), 1);
    let error = read(b"\xe9\"}\n").expect_err("not text").to_string();
    assert!(error.ends_with("line 2 is not UTF-8 text; save the file as UTF-8"), "{error}");
}

#[test]
fn counters_are_not_repeated_before_and_after_the_recording() {
    use crate::story::Play as _;

    let text = r#"{"at":0,"node":"a","gossip":{"members":[{"chaserCheckpoint":1}]}}
        {"at":2,"node":"a","path":"/metrics","status":200,"body":"up 1"}
        {"at":10,"node":"a","log":{"@mt":"stopped"}}"#;
    let recording = std::sync::Arc::new(Recording::parse(text).expect("valid"));
    let mut replay = Replay::new(recording, DateTime::UNIX_EPOCH, 1.0);
    let states = [89, 1, 10, 7].map(|seconds| {
        replay.advance(Duration::from_secs(seconds));
        let get = |path| replay.cluster().get(1, path).within(Duration::ZERO).expect("a response");
        let has_chaser = String::from_utf8_lossy(get("/gossip").body()).contains(CHASER);
        (has_chaser, get("/metrics").status().as_u16(), replay.take_log().len())
    });
    assert_eq!(states, [(false, 404, 0), (true, 200, 0), (false, 200, 1), (false, 404, 0)]);
}
