//! A server on loopback that answers like Alertmanager, or as badly as a test says.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use serde_json::{Value, json};

/// What a request for the alerts gets.
#[derive(Clone)]
pub enum Answer {
    Body(Arc<String>),
    /// A body that never ends, as fast as the client reads.
    Endless,
    /// A byte now and then.
    Trickle,
}

/// How it differs from an Alertmanager that refuses all silences.
#[derive(Clone, Copy, Default)]
pub struct Behaviour {
    pub takes_silences: bool,
    /// It states no uptime, and answers a new silence with 202.
    pub is_grafana: bool,
    /// The path before `/api/v2`.
    pub prefix: &'static str,
    /// Lines with lower-case names. Without one, it refuses the request and quotes its headers.
    pub required_headers: &'static [&'static str],
    pub clock_lag: Duration,
    /// The header `Date`, as a proxy would set it.
    pub date: Option<&'static str>,
}

struct Shared {
    behaviour: Behaviour,
    silences: BTreeMap<String, Value>,
    answer: Answer,
    /// The request lines, with the header `Authorization` if there is one.
    requests: Vec<String>,
}

pub struct StandIn {
    pub url: String,
    shared: Arc<Mutex<Shared>>,
}

impl Answer {
    pub fn of(body: impl ToString) -> Self {
        Self::Body(Arc::new(body.to_string()))
    }
}

impl StandIn {
    pub fn start() -> Self {
        Self::with(Behaviour::default())
    }

    pub fn with(behaviour: Behaviour) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let shared = Arc::new(Mutex::new(Shared {
            behaviour,
            silences: BTreeMap::new(),
            answer: Answer::of("[]"),
            requests: Vec::new(),
        }));
        let url = format!("http://{}{}", listener.local_addr().unwrap(), behaviour.prefix);
        let this = Self { url, shared: shared.clone() };
        std::thread::spawn(move || {
            for connection in listener.incoming().flatten() {
                let shared = shared.clone();
                std::thread::spawn(move || serve(&connection, &shared));
            }
        });
        this
    }

    pub fn answer(&self, answer: Answer) {
        self.shared.lock().unwrap().answer = answer;
    }

    pub fn requests(&self) -> Vec<String> {
        self.shared.lock().unwrap().requests.clone()
    }

    pub fn silences(&self) -> Vec<Value> {
        self.shared.lock().unwrap().silences.values().cloned().collect()
    }

    pub fn silence_states(&self) -> Vec<Value> {
        self.shared.lock().unwrap().silences.values().map(|silence| silence["status"]["state"].clone()).collect()
    }

    /// Does what a person does in Alertmanager's own page.
    pub fn expire_silences(&self) {
        let mut shared = self.shared.lock().unwrap();
        let now = shared.now();
        shared.silences.values_mut().for_each(|silence| expire(silence, &now));
    }

    pub fn poll_count(&self) -> usize {
        self.requests().iter().filter(|request| request.starts_with("GET /api/v2/alerts")).count()
    }
}

impl Shared {
    fn now(&self) -> Value {
        prost_types::Timestamp::from(SystemTime::now() - self.behaviour.clock_lag).to_string().into()
    }

    fn respond(&mut self, head: &[String], body: &[u8]) -> (u16, Answer) {
        let authorization = head.iter().filter(|line| line.starts_with("authorization:"));
        self.requests.push(head[..1].iter().chain(authorization).cloned().collect::<Vec<_>>().join(" "));
        if !self.behaviour.required_headers.iter().all(|required| head.iter().any(|line| line == required)) {
            return (401, Answer::of(head[1..].join("\n")));
        }
        let words: Vec<&str> = head[0].split([' ', '?']).collect();
        let path = words[1].strip_prefix(&format!("{}/api/v2/", self.behaviour.prefix)).unwrap_or_default();
        let (resource, id) = path.split_once('/').unwrap_or((path, ""));
        let now = self.now();
        match (words[0], resource, self.silences.get_mut(id)) {
            ("GET", "status", _) => (200, Answer::of(self.status())),
            ("GET", "alerts", _) => (200, self.answer.clone()),
            ("GET", "silences", _) => (200, Answer::of(Value::from_iter(self.silences.values().cloned()))),
            _ if !self.behaviour.takes_silences => (403, Answer::of("")),
            ("POST", "silences", _) => self.store(serde_json::from_slice(body).unwrap()),
            ("GET", "silence", Some(silence)) => (200, Answer::of(silence)),
            ("DELETE", "silence", Some(silence)) => {
                expire(silence, &now);
                (200, Answer::of(""))
            }
            _ => (404, Answer::of("")),
        }
    }

    fn status(&self) -> Value {
        if self.behaviour.is_grafana {
            json!({ "uptime": null, "versionInfo": { "version": "N/A" }, "cluster": { "status": "disabled", "peers": [] } })
        } else {
            json!({ "uptime": "2020-01-01T00:00:00Z", "versionInfo": {}, "cluster": {} })
        }
    }

    fn store(&mut self, mut silence: Value) -> (u16, Answer) {
        let id = silence["id"].as_str().map_or_else(|| rand::random::<u64>().to_string(), str::to_owned);
        silence["id"] = json!(id);
        silence["updatedAt"] = self.now();
        silence["status"] = json!({ "state": "active" });
        self.silences.insert(id.clone(), silence);
        (if self.behaviour.is_grafana { 202 } else { 200 }, Answer::of(json!({ "silenceID": id })))
    }
}

fn expire(silence: &mut Value, now: &Value) {
    silence["endsAt"] = now.clone();
    silence["updatedAt"] = now.clone();
    silence["status"] = json!({ "state": "expired" });
}

fn serve(mut connection: &TcpStream, shared: &Mutex<Shared>) -> std::io::Result<()> {
    let mut reader = BufReader::new(connection);
    let head: Vec<String> = (&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    if head.is_empty() {
        return Ok(());
    }
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body)?;
    let (status, answer) = shared.lock().unwrap().respond(&head, &body);
    let date = shared.lock().unwrap().behaviour.date.map(|date| format!("date: {date}\r\n")).unwrap_or_default();
    write!(connection, "HTTP/1.1 {status} \r\n{date}connection: close\r\n\r\n")?;
    loop {
        match &answer {
            Answer::Body(body) => return connection.write_all(body.as_bytes()),
            Answer::Endless => connection.write_all(&[b' '; 1 << 16])?,
            Answer::Trickle => {
                connection.write_all(b" ")?;
                std::thread::sleep(Duration::from_millis(200));
            }
        }
    }
}
