//! `rollcall alertmanager` with an older peer.

use crate::fake::Fake;
use crate::{code, rollcall, stderr};

#[test]
fn options_that_an_older_peer_would_drop_are_refused() {
    let fake = Fake::start();
    fake.script().feature_level = Some(7);
    for (line, option) in [
        ("set --heartbeat Watchdog", "--heartbeat"),
        ("connect https://am.test --header-file secret", "--header-file"),
        ("connect https://am.test --client-cert-file secret --client-key-file secret", "--client-cert-file"),
    ] {
        let arguments = ["--endpoints", &fake.endpoint(), "alertmanager"];
        let output = rollcall().args(arguments).args(line.split(' ')).output().unwrap();
        assert_eq!(code(&output), 1);
        assert!(stderr(&output).contains(&format!("too old for {option}")), "{}", stderr(&output));
    }
}
