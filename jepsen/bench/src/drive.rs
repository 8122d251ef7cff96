//! Load generators. In a closed loop, each client sends its next request after the previous response. In an open loop,
//! writes arrive at random times.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tokio::task::JoinSet;

use crate::client::Client;
use crate::times::Times;

/// A write that was acknowledged.
#[derive(Debug, Clone, Copy)]
pub struct Acknowledged {
    pub client: usize,
    pub number: u64,
    /// The revision in the response.
    pub revision: u64,
}

/// The result of one period of load.
#[derive(Debug)]
pub struct Measurement {
    pub took: Duration,
    pub times: Times,
    /// The acknowledged writes. Empty for reads.
    pub acknowledged: Vec<Acknowledged>,
}

impl Measurement {
    /// Responses per second.
    pub fn rate(&self) -> f64 {
        self.times.count() as f64 / self.took.as_secs_f64()
    }
}

/// Writes in a closed loop for `duration`. No faults are injected, so any error fails the measurement.
pub async fn write_for(clients: Vec<Client>, run: &str, duration: Duration) -> Result<Measurement> {
    let run = run.to_owned();
    drive(clients, duration, move |mut client, number, count| {
        let run = run.clone();
        async move {
            let revision = client.write(&run, number, count).await?;
            Ok((client, Some(Acknowledged { client: number, number: count, revision })))
        }
    })
    .await
}

/// Reads in a closed loop for `duration`.
pub async fn read_for(clients: Vec<Client>, duration: Duration) -> Result<Measurement> {
    drive(clients, duration, |mut client, _, _| async move {
        client.read().await?;
        Ok((client, None))
    })
    .await
}

/// Sends `per_second` writes per second for `duration`, round-robin over the connections, without waiting for responses.
pub async fn write_at_rate(
    connections: Vec<Client>,
    run: &str,
    per_second: f64,
    duration: Duration,
) -> Result<Measurement> {
    let began = Instant::now();
    let (mut writes, mut comes_at) = (JoinSet::new(), Duration::ZERO);
    for number in 0.. {
        // Poisson arrivals: the gaps are exponentially distributed.
        comes_at += Duration::from_secs_f64(-(1.0 - rand::random::<f64>()).ln() / per_second);
        if comes_at > duration {
            break;
        }
        tokio::time::sleep_until((began + comes_at).into()).await;
        let (mut client, run) = (connections[number % connections.len()].clone(), run.to_owned());
        writes.spawn(async move {
            let asked = Instant::now();
            let revision = client.write(&run, number, 0).await?;
            Ok::<_, tonic::Status>((asked.elapsed(), Acknowledged { client: number, number: 0, revision }))
        });
    }
    let all: Result<Vec<_>, _> = writes.join_all().await.into_iter().collect();
    let (times, acknowledged) = all.context("a client got an error")?.into_iter().unzip();
    Ok(Measurement { took: began.elapsed(), times: Times::new(times), acknowledged })
}

/// Runs a closed loop. `send` receives a client, its index and its number of earlier requests.
async fn drive<A>(
    clients: Vec<Client>,
    duration: Duration,
    send: impl Fn(Client, usize, u64) -> A + Clone + Send + 'static,
) -> Result<Measurement>
where
    A: Future<Output = Result<(Client, Option<Acknowledged>), tonic::Status>> + Send,
{
    let began = Instant::now();
    let until = began + duration;
    let tasks: Vec<_> = clients
        .into_iter()
        .enumerate()
        .map(|(number, mut client)| {
            let send = send.clone();
            tokio::spawn(async move {
                let (mut times, mut acknowledged) = (Vec::new(), Vec::new());
                let mut count = 0;
                while Instant::now() < until {
                    let asked = Instant::now();
                    let (back, written) = send(client, number, count).await?;
                    times.push(asked.elapsed());
                    acknowledged.extend(written);
                    client = back;
                    count += 1;
                }
                Ok::<_, tonic::Status>((times, acknowledged))
            })
        })
        .collect();
    let (mut times, mut acknowledged) = (Vec::new(), Vec::new());
    for task in tasks {
        let (some, written) = task.await?.context("a client got an error")?;
        times.extend(some);
        acknowledged.extend(written);
    }
    if times.is_empty() {
        bail!("no request was answered");
    }
    // The last responses arrive after the deadline. Count both them and the extra time.
    Ok(Measurement { took: began.elapsed(), times: Times::new(times), acknowledged })
}
