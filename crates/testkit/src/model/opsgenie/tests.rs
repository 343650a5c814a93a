use super::*;
use crate::ManualClock;

fn call(service: &OpsgenieService, method: Method, path: &str, body: &Value) -> (u16, Value) {
    let request = Request::builder()
        .method(method)
        .uri(path)
        .header("authorization", "GenieKey k")
        .header("content-type", "application/json")
        .body(Bytes::from(body.to_string()));
    let response = service.answer(&request.expect("a request"));
    (response.status().as_u16(), serde_json::from_slice(response.body()).expect("JSON"))
}

/// Makes a change that is accepted, and returns its request id.
fn change(service: &OpsgenieService, method: Method, path: &str, body: &Value) -> String {
    let (status, response) = call(service, method, path, body);
    assert_eq!(status, 202, "{response}");
    response["requestId"].as_str().expect("an id").to_owned()
}

fn create(service: &OpsgenieService, message: &str) -> String {
    change(service, Method::POST, "/v2/alerts", &json!({ "message": message, "alias": "a" }))
}

fn set_message(service: &OpsgenieService, message: &str) -> String {
    let path = "/v2/alerts/a/message?identifierType=alias";
    change(service, Method::PUT, path, &json!({ "message": message }))
}

fn status(service: &OpsgenieService, id: &str) -> (u16, Value) {
    call(service, Method::GET, &format!("/v2/alerts/requests/{id}"), &Value::Null)
}

#[test]
fn processes_changes_of_an_alias_later_and_in_order() {
    let clock = ManualClock::new();
    let service = OpsgenieService::new("k").with_clock(clock.clone());
    let service = service.with_lag(Random::seeded(1), Duration::from_secs(10));
    let first = create(&service, "one");
    let ids: Vec<String> = (0..20).map(|number| set_message(&service, &number.to_string())).collect();
    assert_eq!(status(&service, &first).0, 404);
    clock.advance(Duration::from_secs(10));
    assert!(ids.iter().all(|id| status(&service, id).1["data"]["isSuccess"] == true));
    assert_eq!(service.alerts()[0].message, "19");
    assert_eq!(service.complaints(), [""; 0]);
}

#[test]
fn with_overtaking_only_changes_of_the_same_kind_stay_in_order() {
    let overtaken = (0..20).filter(|seed| {
        let clock = ManualClock::new();
        let service = OpsgenieService::new("k").with_clock(clock.clone()).with_overtaking();
        let service = service.with_lag(Random::seeded(*seed), Duration::from_mins(1));
        create(&service, "one");
        set_message(&service, "two");
        set_message(&service, "three");
        clock.advance(Duration::from_mins(1));
        let message = service.alerts()[0].message.clone();
        assert_ne!(message, "two", "seed {seed}");
        message == "one"
    });
    assert!((1..19).contains(&overtaken.count()));
}

#[test]
fn deduplicates_by_alias_until_the_alert_is_closed_or_deleted() {
    let service = OpsgenieService::new("k");
    create(&service, "one");
    create(&service, "two");
    let alerts = service.alerts();
    assert_eq!((alerts.len(), alerts[0].count, alerts[0].message.as_str()), (1, 2, "one"));
    assert!(service.close(&alerts[0].id) && !service.close(&alerts[0].id));
    create(&service, "three");
    assert!(service.delete(&service.alerts()[1].id));
    create(&service, "four");
    assert_eq!(service.alerts().iter().filter(|alert| alert.is_open()).count(), 1);
}

#[test]
fn reports_failed_changes_in_the_request_status_only() {
    let service = OpsgenieService::new("k").with_filter("noise");
    let close = || {
        let id = change(&service, Method::POST, "/v2/alerts/a/close?identifierType=alias", &json!({}));
        status(&service, &id).1["data"].clone()
    };
    let not_open = json!("There is no open alert with alias [a].");
    assert_eq!(close()["status"], not_open);
    assert!(status(&service, &create(&service, "noise")).1["data"]["status"].to_string().contains("filter"));
    create(&service, "one");
    assert_eq!(close()["isSuccess"], true);
    let again = close();
    assert_eq!((&again["isSuccess"], &again["status"]), (&json!(false), &not_open));
}

#[test]
fn an_integration_that_is_turned_off_applies_nothing() {
    let (opsgenie, jsm) = (OpsgenieService::new("k"), OpsgenieService::jsm("k"));
    let request = json!({ "message": "one", "alias": "a" });
    for service in [&opsgenie, &jsm] {
        service.set_enabled(false);
    }
    assert_eq!(call(&opsgenie, Method::POST, "/v2/alerts", &request).0, 401);
    let discarded = status(&jsm, &create(&jsm, "one")).1["data"].clone();
    assert_eq!((&discarded["isSuccess"], &discarded["status"]), (&json!(false), &json!("Integration is disabled.")));
    for service in [&opsgenie, &jsm] {
        assert_eq!(service.alerts(), []);
        service.set_enabled(true);
        create(service, "two");
        assert_eq!(service.alerts().len(), 1);
    }
}

#[test]
fn rejects_invalid_bodies_and_undocumented_operations() {
    let table = [
        json!({ "message": "" }),
        json!({ "message": "x".repeat(131) }),
        json!({ "message": "x", "description": 7 }),
        json!({ "message": "x", "priority": "P6" }),
        json!({ "message": "x", "tags": vec!["x"; 21] }),
        json!({ "message": "x", "tags": ["x".repeat(51)] }),
        json!({ "message": "x", "details": { "a": 1 } }),
        json!({ "message": "x", "details": { "a": "x".repeat(8_000) } }),
        json!({ "message": "x", "colour": "red" }),
        json!(["message"]),
    ];
    let service = OpsgenieService::new("k");
    for (number, body) in table.iter().enumerate() {
        assert_eq!(call(&service, Method::POST, "/v2/alerts", body).0, 422, "{body}");
        assert_eq!(service.complaints().len(), number + 1, "{body}");
    }
    call(&service, Method::POST, "/v2/alerts/a/close", &json!({}));
    assert!(service.complaints().last().is_some_and(|last| last.contains("identifierType")));
    let jsm = OpsgenieService::jsm("k");
    assert_eq!(call(&jsm, Method::GET, "/v2/alerts/count", &Value::Null).0, 404);
    assert_eq!(jsm.complaints().len(), 1);
}

#[test]
fn checks_keys_permissions_and_rates() {
    let clock = ManualClock::new();
    let service = OpsgenieService::new("k").with_clock(clock.clone()).with_rate(3, Duration::from_mins(1));
    let count = || call(&service, Method::GET, "/v2/alerts/count", &Value::Null).0;
    service.set_may_read(false);
    assert_eq!(count(), 403);
    service.set_may_read(true);
    assert_eq!(count(), 200);
    service.set_key("another");
    assert_eq!(count(), 401);
    service.set_key("k");
    assert_eq!(count(), 429);
    clock.advance(Duration::from_secs(61));
    assert_eq!(count(), 200);
    assert_eq!(service.requests().len(), 5);
}

#[test]
fn only_a_global_key_notifies_two_teams() {
    let notified = |keys: &[&str]| {
        let service = OpsgenieService::new("global").with_team_key("1", "dba").with_team_key("2", "payments");
        let responders = ["dba", "payments"].map(|name| json!({ "type": "team", "name": name }));
        let body = Bytes::from(json!({ "message": "one", "alias": "a", "responders": responders }).to_string());
        for key in keys {
            let request = Request::post(ALERTS).header("authorization", format!("GenieKey {key}"));
            let request = request.header("content-type", "application/json").body(body.clone());
            assert_eq!(service.answer(&request.expect("a request")).status(), 202);
        }
        service.alerts().iter().map(|alert| service.responders(&alert.id)).collect::<Vec<_>>()
    };
    assert_eq!(notified(&["global"]), [["dba", "payments"]]);
    assert_eq!(notified(&["2"]), [["payments"]]);
    assert_eq!(notified(&["1", "2", "global"]), [["dba"]], "one open alert for each alias");
}
