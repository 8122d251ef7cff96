//! A server on loopback that answers like Alertmanager, or as badly as a test says. It takes no silence.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// What a request for the alerts gets.
#[derive(Clone)]
pub enum Answer {
    Body(Arc<String>),
    /// A body that never ends, as fast as the client reads.
    Endless,
    /// A byte now and then.
    Trickle,
}

struct Shared {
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
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let shared = Arc::new(Mutex::new(Shared { answer: Answer::of("[]"), requests: Vec::new() }));
        let this = Self { url: format!("http://{}", listener.local_addr().unwrap()), shared: shared.clone() };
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

    pub fn poll_count(&self) -> usize {
        self.requests().iter().filter(|request| request.starts_with("GET /api/v2/alerts")).count()
    }
}

fn serve(mut connection: &TcpStream, shared: &Mutex<Shared>) -> std::io::Result<()> {
    let lines = BufReader::new(connection).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    let kept = lines.enumerate().filter(|(index, line)| *index == 0 || line.starts_with("authorization:"));
    let request = kept.map(|(_, line)| line).collect::<Vec<_>>().join(" ");
    shared.lock().unwrap().requests.push(request.clone());
    let answer = match request.split([' ', '?']).take(2).collect::<Vec<_>>()[..] {
        ["GET", "/api/v2/status"] => Answer::of(r#"{"uptime":"2020-01-01T00:00:00Z","versionInfo":{},"cluster":{}}"#),
        ["GET", "/api/v2/silences"] => Answer::of("[]"),
        ["GET", "/api/v2/alerts"] => shared.lock().unwrap().answer.clone(),
        _ => return write!(connection, "HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"),
    };
    write!(connection, "HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n")?;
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
