//! Watches a port on several machines from outside, without asking Rollcall.

use std::net::{SocketAddr, TcpStream};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_millis(100);
/// The kernel completes the handshake, so a busy server still answers in time.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);

pub struct Observer {
    stop: Sender<()>,
    thread: JoinHandle<usize>,
}

impl Observer {
    pub fn start(addresses: Vec<SocketAddr>) -> Self {
        let (stop, stopped) = channel();
        let thread = std::thread::spawn(move || {
            let mut most = 0;
            while stopped.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let first = down_among(&addresses);
                // One pass can see a server before it returns and the next one after it stops. Two passes can't.
                let down = if first.len() > 1 { down_among(&first) } else { first };
                if down.len() > most {
                    println!("down at once: {down:?}");
                    most = down.len();
                }
            }
            most
        });
        Self { stop, thread }
    }

    pub fn most_down_at_once(self) -> usize {
        drop(self.stop);
        self.thread.join().unwrap()
    }
}

fn down_among(addresses: &[SocketAddr]) -> Vec<SocketAddr> {
    addresses.iter().copied().filter(|address| TcpStream::connect_timeout(address, CONNECT_TIMEOUT).is_err()).collect()
}
