//! Tests of the level of the log, which can be changed while the server runs.

use super::{ctl, get, send, start_logging_calls};

#[test]
fn the_level_of_the_log_is_changed_while_the_server_runs() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (_child, address, log) = start_logging_calls(&dir);
    let put = |key| assert!(ctl(&address, &["put", key, "value"]));
    let set = |body: &str| send(&address, "PUT", "/config/local/log", body);
    put("first");
    assert!(set(r#"{"Level": "ERROR"}"#).starts_with("HTTP/1.1 204"));
    put("second");
    assert!(get(&address, "/config/local/log").ends_with("{\"Level\":\"ERROR\"}\n"));
    assert!(set(r#"{"Level": "loud"}"#).starts_with("HTTP/1.1 400"));
    assert!(set(r#"{"Level": "DEBUG"}"#).starts_with("HTTP/1.1 204"));
    put("third");
    let text = std::fs::read_to_string(&log).expect("a log");
    let logged = ["first", "second", "third"].map(|key| text.contains(key));
    assert_eq!(logged, [true, false, true], "{text}");
    assert_eq!(text.matches("changed log level").count(), 2, "{text}");
}
