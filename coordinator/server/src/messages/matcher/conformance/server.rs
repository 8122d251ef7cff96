//! Debian's Alertmanager, with one alert for each value of the label `v`.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::messages::matcher::Matcher;

const TIMEOUT: Duration = Duration::from_secs(60);
const FAR_FUTURE: &str = "2200-01-01T00:00:00Z";

pub struct Server {
    process: Child,
    folder: TempDir,
    address: String,
}

impl Server {
    pub fn start(values: &[String]) -> Self {
        let folder = TempDir::new().unwrap();
        fs::write(folder.path().join("am.yml"), "route: {receiver: nobody}\nreceivers: [{name: nobody}]").unwrap();
        let process = Command::new("prometheus-alertmanager")
            .args(["--config.file=am.yml", "--storage.path=data", "--log.format=json"])
            .args(["--web.listen-address=127.0.0.1:0", "--cluster.listen-address="])
            .current_dir(&folder)
            .stdout(Stdio::null())
            .stderr(File::create(folder.path().join("log")).unwrap())
            .spawn()
            .expect("Alertmanager is installed: apt-get install prometheus-alertmanager");
        let mut server = Self { process, folder, address: String::new() };
        server.address = server.wait_for_address();
        let alerts =
            values.iter().map(|value| json!({ "labels": { "alertname": "Test", "v": value }, "endsAt": FAR_FUTURE }));
        server.call("POST", "alerts", &alerts.collect::<Value>().to_string()).unwrap();
        server
    }

    /// The values that meet the filter, or Alertmanager's refusal.
    pub fn select(&self, filter: &str) -> Result<BTreeSet<String>, String> {
        let encoded: String = filter.bytes().map(|byte| format!("%{byte:02x}")).collect();
        let alerts: Vec<Value> =
            serde_json::from_str(&self.call("GET", &format!("alerts?filter={encoded}"), "")?).unwrap();
        Ok(alerts.iter().map(|alert| alert["labels"]["v"].as_str().unwrap_or_default().to_owned()).collect())
    }

    pub fn takes_silence(&self, matchers: &[Matcher]) -> bool {
        let silence = json!({
            "matchers": matchers, "startsAt": "2000-01-01T00:00:00Z", "endsAt": FAR_FUTURE, "createdBy": "test", "comment": "test",
        });
        self.call("POST", "silences", &silence.to_string()).is_ok()
    }

    fn wait_for_address(&mut self) -> String {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let log = fs::read_to_string(self.folder.path().join("log")).unwrap();
            let mut entries = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
            if let Some(entry) = entries.find(|entry| entry["msg"] == "Listening on") {
                return entry["address"].as_str().unwrap().to_owned();
            }
            assert!(
                Instant::now() < deadline && self.process.try_wait().unwrap().is_none(),
                "Alertmanager does not listen: {log}"
            );
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// With HTTP/1.0, the answer has no chunks and ends with the connection.
    fn call(&self, method: &str, path: &str, body: &str) -> Result<String, String> {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        let headers = format!("Content-Type: application/json\r\nContent-Length: {}", body.len());
        stream.write_all(format!("{method} /api/v2/{path} HTTP/1.0\r\n{headers}\r\n\r\n{body}").as_bytes()).unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        let (head, content) = answer.split_once("\r\n\r\n").unwrap();
        match head.split(' ').nth(1) {
            Some("200") => Ok(content.to_owned()),
            Some("400") => Err(content.to_owned()),
            _ => panic!("unexpected answer: {answer}"),
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
