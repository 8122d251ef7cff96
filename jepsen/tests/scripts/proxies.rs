//! How the packs for nginx, HAProxy and keepalived read the configurations in `proxies/`.

use crate::output_of;

/// The words that a command prints in a hook of the pack, on a machine with the name `web-1`.
fn words(pack: &str, command: &str) -> Vec<String> {
    let output = output_of(&format!(
        r#"cp -rL node/packs/{pack} "$SCRATCH/pack"
        cp -r node/packs/common "$SCRATCH/pack"
        cd jepsen/tests/scripts/proxies
        export ROLLCALL_PKG_PATH=$SCRATCH/pack ROLLCALL_DATA_DIR=$SCRATCH ROLLCALL_PID=$$
        export ROLLCALL_UNIT_COMMAND=$(printf '%s\n' nginx -p "$PWD" -c nginx/nginx.conf)
        sh -c '. "$ROLLCALL_PKG_PATH/lib.sh"
            uname() {{ echo Web-1.internal; }}
            hostname() {{ uname; }}
            config_paths() {{ echo haproxy.cfg; }}
            {command}'"#
    ));
    output.trim_start_matches("status sites=").split_whitespace().map(str::to_owned).collect()
}

const LINKS: &str = "print_routes | print_links";
const BACKENDS: &str = "print_routes | sed -n s/^backend//p | LC_ALL=C sort";

#[test]
fn nginx_names_one_site_of_each_application_first() {
    let expected = [
        "https://shop.example.com@127.0.0.1:443",
        "http://api.example.com@127.0.0.2:80",
        "http://www.wiki.example.com@10.9.9.1:8080",
        "https://blog.example.com@127.0.0.1:443",
        "https://www.shop.example.com@127.0.0.1:443",
        "http://127.0.0.2:80",
        "http://localhost@127.0.0.1:80",
        "http://shop.example.com@127.0.0.2:80",
        "http://www.shop.example.com@127.0.0.2:80",
    ];
    assert_eq!(words("nginx", "report_sites"), expected);
}

#[test]
fn haproxy_names_the_sites_of_its_plain_and_tls_listeners() {
    let expected = [
        "https://127.0.0.1:443",
        "http://[::1]:8080",
        "https://shop.example.com@127.0.0.1:443",
        "http://wiki.example.com@[::1]:8080",
        "http://127.0.0.1:80",
        "http://shop.example.com@127.0.0.1:80",
        "http://10.9.9.1:8000",
        "http://shop.example.com@10.9.9.1:8000",
    ];
    assert_eq!(words("haproxy", "report_sites"), expected);
}

#[test]
fn links_are_the_real_names_of_the_sites() {
    let full = |name| format!("{name}.example.com");
    assert_eq!(words("nginx", LINKS), ["*.shop", "*.wiki", "api", "balanced", "blog", "shop"].map(full));
    assert_eq!(words("haproxy", LINKS), ["*.apps", "shop", "wiki"].map(full));
}

#[test]
fn machine_that_is_named_after_its_site_keeps_that_link() {
    let links_on = |host| words("haproxy", &format!("uname() {{ echo {host}; }}; {LINKS}")).join(" ");
    assert_eq!(links_on("shop.internal"), "*.apps.example.com shop.example.com wiki.example.com");
    assert_eq!(links_on("shop.example.com"), "*.apps.example.com wiki.example.com");
}

#[test]
fn backends_are_the_addresses_that_get_requests() {
    assert_eq!(
        words("nginx", BACKENDS).join(" "),
        "/run/app.sock /run/php/php-fpm.sock /run/wiki.sock 10.9.9.9:80 127.0.0.1:3000 [::1]:6432 localhost:443"
    );
    assert_eq!(words("haproxy", BACKENDS), ["/var/lib/haproxy/shop.sock", "10.9.9.9:80", "127.0.0.1:3307"]);
    assert_eq!(words("nginx", "print_routes | print_local_backends | grep -v /"), ["3000", "443", "6432"]);
}

#[test]
fn keepalived_names_the_sites_at_its_addresses() {
    let command = "systemctl() { :; }; needed_units() { :; }; proxy_option() { echo haproxy.cfg; }
        held_addresses() { echo 10.9.9.2 fd00::2; }
        started=haproxy.service
        print_served_sites";
    let expected = [
        "https://10.9.9.2:443",
        "http://[fd00::2]:8080",
        "https://shop.example.com@10.9.9.2:443",
        "http://wiki.example.com@[fd00::2]:8080",
        "http://10.9.9.2:80",
        "http://shop.example.com@10.9.9.2:80",
    ];
    assert_eq!(words("keepalived", command), expected);
}

#[test]
fn keepalived_passes_with_a_warning_and_not_with_an_error_in_each_version() {
    let verdict = |version: &str, code: u8, finding: &str| {
        let command = format!(
            "option_value() {{ :; }}
            keepalived() {{
                if [ $1 = --version ]; then echo Keepalived v{version} >&2; else echo {finding} >&2 && return {code}; fi
            }}
            if validate >/dev/null; then echo passes; else echo fails; fi"
        );
        words("keepalived", &command).join(" ")
    };
    let (warning, error) = ("Truncating auth_pass to 8 characters", "Unknown keyword virtual_address");
    let fatal_error = "Non-existent interface specified in configuration";
    for (version, warning_codes, fatal_codes) in [("2.1.5", [4, 5], [3, 6]), ("2.2.4", [5, 6], [4, 7])] {
        for code in warning_codes {
            assert_eq!(
                [warning, error, fatal_error].map(|finding| verdict(version, code, finding)),
                ["passes", "fails", "fails"],
                "{version}"
            );
        }
        assert_eq!(fatal_codes.map(|code| verdict(version, code, warning)), ["fails", "fails"], "{version}");
    }
}
