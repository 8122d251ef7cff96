//! An HTTP server on loopback that records what it gets.

use std::collections::{HashMap, VecDeque};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use serde_json::Value;

use crate::support::eventually;

/// The part of each URL that must appear nowhere else.
pub const SECRET_PATH: &str = "hook-3f9a1c07";

/// In place of a status line: the request gets no answer.
pub const SILENCE: &str = "";

#[derive(Debug, Clone)]
pub struct Request {
    pub id: String,
    pub headers: HashMap<String, String>,
    pub body: Value,
    pub at: Instant,
}

#[derive(Default)]
struct Log {
    requests: Vec<Request>,
    answers: VecDeque<String>,
    unanswered: Vec<TcpStream>,
}

pub struct Receiver {
    pub url: String,
    log: Arc<Mutex<Log>>,
}

impl Receiver {
    /// Gives these answers, each a status, any headers, and any body after an empty line, and then 200.
    pub fn answering(answers: &[&str]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let log = Arc::new(Mutex::new(Log {
            answers: answers.iter().map(|it| (*it).to_owned()).collect(),
            ..Log::default()
        }));
        let this = Self { url: format!("http://{}/{SECRET_PATH}", listener.local_addr().unwrap()), log: log.clone() };
        std::thread::spawn(move || listener.incoming().flatten().for_each(|connection| _ = serve(connection, &log)));
        this
    }

    pub fn requests(&self) -> Vec<Request> {
        self.log.lock().unwrap().requests.clone()
    }

    pub fn await_requests(&self, count: usize) -> Vec<Request> {
        eventually(&format!("{count} requests arrive"), || Some(self.requests()).filter(|all| all.len() >= count))
    }

    /// Gives these answers in place of the remaining ones.
    pub fn answer(&self, answers: impl IntoIterator<Item = String>) {
        self.log.lock().unwrap().answers = answers.into_iter().collect();
    }

    /// Answers 200 from now on.
    pub fn recover(&self) {
        self.log.lock().unwrap().answers.clear();
    }
}

fn serve(mut connection: TcpStream, log: &Mutex<Log>) -> Option<()> {
    let mut reader = BufReader::new(&connection);
    let lines = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    let headers: HashMap<String, String> = lines
        .filter_map(|line| line.split_once(": ").map(|(name, value)| (name.to_owned(), value.to_owned())))
        .collect();
    let mut body = vec![0; headers.get("content-length").map_or(0, |length| length.parse().unwrap())];
    reader.read_exact(&mut body).ok()?;
    let (id, body) =
        (headers.get("webhook-id").cloned().unwrap_or_default(), serde_json::from_slice(&body).unwrap_or_default());
    let mut log = log.lock().unwrap();
    log.requests.push(Request { id, headers, body, at: Instant::now() });
    match log.answers.pop_front().as_deref().unwrap_or("200 OK") {
        SILENCE => log.unanswered.push(connection),
        answer => {
            let (head, body) = answer.split_once("\n\n").unwrap_or((answer, ""));
            let length = body.len();
            write!(connection, "HTTP/1.1 {head}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}")
                .ok()?;
        }
    }
    Some(())
}
