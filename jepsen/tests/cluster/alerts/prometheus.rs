//! Debian's Prometheus on loopback. It always fires `Watchdog`, and fires `Errors` for node-1 while a file exists.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};

use rollcall_jepsen::process::Process;

use super::servers::{Alertmanager, free_address};

const RULES: &str = "
groups:
  - name: web
    rules:
      - {alert: Watchdog, expr: vector(1)}
      - {alert: Errors, expr: errors > 0}";

#[derive(Clone, Copy)]
pub enum Intervals {
    /// It scrapes and evaluates every second. An alert outlives it by up to 20 s.
    Short,
    /// It scrapes and evaluates every minute. An alert outlives it by up to four minutes.
    Default,
}

pub struct Prometheus {
    options: String,
    log: PathBuf,
    process: Option<Process>,
}

impl Prometheus {
    pub fn start(folder: &Path, intervals: Intervals, errors_file: PathBuf, alertmanager: &Alertmanager) -> Self {
        let (global, resend_option) = match intervals {
            Intervals::Short => ("scrape_interval: 1s, evaluation_interval: 1s", "--rules.alert.resend-delay=5s"),
            Intervals::Default => ("", ""),
        };
        let receiver = alertmanager.url.trim_start_matches("http://");
        let exporter = start_exporter(errors_file);
        let config = format!(
            "global: {{{global}}}\n\
             rule_files: [rules.yml]\n\
             alerting: {{alertmanagers: [{{static_configs: [{{targets: ['{receiver}']}}]}}]}}\n\
             scrape_configs: [{{job_name: web, static_configs: [{{targets: ['{exporter}']}}]}}]"
        );
        fs::create_dir(folder).unwrap();
        fs::write(folder.join("prometheus.yml"), config).unwrap();
        fs::write(folder.join("rules.yml"), RULES).unwrap();
        let at = folder.display();
        let options = format!(
            "--config.file={at}/prometheus.yml --storage.tsdb.path={at}/data --web.listen-address={} {resend_option}",
            free_address()
        );
        let mut prometheus = Self { options, log: folder.join("log"), process: None };
        prometheus.run();
        prometheus
    }

    pub fn kill(&mut self) {
        self.process = None;
    }

    /// Starts the process, with the data of any earlier one.
    pub fn run(&mut self) {
        let arguments: Vec<&str> = self.options.split_whitespace().collect();
        self.process = Some(Process::start(Path::new("prometheus"), &arguments, &self.log).unwrap());
    }
}

/// Serves the metric `errors` until the test ends.
fn start_exporter(errors_file: PathBuf) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for mut connection in listener.incoming().flatten() {
            BufReader::new(&connection)
                .lines()
                .map_while(Result::ok)
                .take_while(|line| !line.is_empty())
                .for_each(drop);
            let metric = format!("errors{{node=\"node-1\"}} {}\n", u8::from(errors_file.exists()));
            // Prometheus may have been killed during the scrape.
            let _ = write!(connection, "HTTP/1.0 200 OK\r\ncontent-type: text/plain; version=0.0.4\r\n\r\n{metric}");
        }
    });
    address
}
