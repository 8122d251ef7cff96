//! Checks, forms, settings and versions.

use rollcall_upgrades::{Check, SettingChange, ident_version};

#[test]
fn a_check_is_a_url_a_port_or_a_command() {
    let url = |text: &str| Check::Url(text.to_owned());
    let port = |host: Option<&str>, port| Check::Port { host: host.map(str::to_owned), port };
    for (text, expected) in [
        ("HTTP://localhost/", url("http://localhost/")),
        ("https://u:p@[::1]:8443/a;b?c=d", url("https://u:p@[::1]:8443/a;b?c=d")),
        ("localhost:8080/health", url("http://localhost:8080/health")),
        ("localhost/health", url("http://localhost/health")),
        (" 11211 ", port(None, 11211)),
        (":80", port(None, 80)),
        ("db-1.example:5432", port(Some("db-1.example"), 5432)),
        ("[::1]:80", port(Some("::1"), 80)),
    ] {
        assert_eq!(text.parse(), Ok(expected), "{text}");
    }
    for command in
        ["curl -f http://localhost:80/", "/usr/local/bin/check", "URL=http://a:1/ ./check", "true", "nc -z a:1"]
    {
        assert_eq!(command.parse(), Ok(Check::Command(command.to_owned())));
    }
    for (text, cause) in [
        ("65536", "not a port"),
        ("localhost:0", "not a port"),
        ("http://localhost:0/", "not a port"),
        ("/health", "not a whole URL"),
        ("tcp://localhost:80", "not an http"),
        ("http:///", "not an http"),
        ("http://a/\"b", "not an http"),
        (" ", "empty"),
    ] {
        assert!(text.parse::<Check>().unwrap_err().contains(cause), "{text}");
    }
}

#[test]
fn changed_added_and_dropped_settings_are_named() {
    let settings = |pairs: [(&str, &str); 3]| pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    let old = settings([("a", "1"), ("b", "1"), ("c", "1")]);
    let new = settings([("a", "1"), ("b", "2"), ("d", "x\ny")]);
    let changes: Vec<_> = SettingChange::between(&old, &new).iter().map(ToString::to_string).collect();
    assert_eq!(changes, [r#"b: "1" → "2""#, r#"c: "1" → not set"#, r#"d: not set → "x\ny""#]);
}

#[test]
fn package_versions_become_ident_versions() {
    assert_eq!(ident_version("5:7.0.15-1~deb12u7"), "7.0.15-1~deb12u7");
    assert_eq!(ident_version("2^git1+b1-3.el9"), "2_git1+b1-3.el9");
}
