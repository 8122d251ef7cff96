//! A request with a JSON body, whose whole answer is read. A simulator can replace the network.

use std::time::{Duration, UNIX_EPOCH};

use reqwest::header::{CONTENT_TYPE, DATE};
use reqwest::{Method, Response, StatusCode, Url};
use rollcall_ident::WallTime;

use super::{Destination, Failed, send};
use crate::host::environment::{Environment, simulated};

/// BOUND: one answer. Ten thousand alerts with long annotations take about half of it.
const MAX_ANSWER_BYTES: usize = 32 << 20;

/// A request to a path below the destination's URL.
pub struct Call<'a> {
    pub method: Method,
    pub path: &'a [&'a str],
    pub query: &'a [(&'a str, &'a str)],
    /// JSON, or empty.
    pub body: Vec<u8>,
}

/// An answer with a status from 200 to 299.
pub struct Answer {
    /// The server's clock, in whole seconds.
    pub date: Option<WallTime>,
    pub body: Vec<u8>,
}

/// Sends the call, and reads its answer.
///
/// # Errors
/// The status is another, or the answer is too large or not complete within `timeout`.
pub async fn exchange(to: &Destination, timeout: Duration, call: Call<'_>) -> Result<Answer, Failed> {
    let url = call.url_below(&to.url);
    let late = || Failed::from(format!("it gives no answer within {:.0} s", timeout.as_secs_f32()));
    if let Some(environment) = simulated() {
        return tokio::time::timeout(timeout, simulate(&*environment, &url, call)).await.map_err(|_| late())?;
    }
    let answer = send(to, timeout, |client, _| {
        let request = client.request(call.method, url);
        if call.body.is_empty() { request } else { request.header(CONTENT_TYPE, "application/json").body(call.body) }
    });
    let mut answer = answer.await?;
    let mut body = Vec::new();
    let broken =
        |error: reqwest::Error| if error.is_timeout() { late() } else { "its answer breaks off".to_owned().into() };
    while let Some(chunk) = answer.chunk().await.map_err(broken)? {
        if body.len() + chunk.len() > MAX_ANSWER_BYTES {
            return Err(format!("its answer has more than {} MiB", MAX_ANSWER_BYTES >> 20).into());
        }
        body.extend_from_slice(&chunk);
    }
    Ok(Answer { date: date_of(&answer), body })
}

impl Call<'_> {
    fn url_below(&self, base: &Url) -> Url {
        let mut url = base.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().extend(self.path);
        }
        if !self.query.is_empty() {
            url.query_pairs_mut().extend_pairs(self.query);
        }
        url
    }
}

fn date_of(answer: &Response) -> Option<WallTime> {
    let date = httpdate::parse_http_date(answer.headers().get(DATE)?.to_str().ok()?).ok()?;
    Some(WallTime(date.duration_since(UNIX_EPOCH).ok()?.as_secs() * 1_000))
}

async fn simulate(environment: &dyn Environment, url: &Url, call: Call<'_>) -> Result<Answer, Failed> {
    let answer = environment.http(call.method.as_str(), url.as_str(), call.body).await;
    let (status, date, body) = answer.map_err(|error| format!("the connection fails: {error}"))?;
    match StatusCode::from_u16(status).ok() {
        Some(status) if status.is_success() => Ok(Answer { date: Some(date), body }),
        status => Err(Failed { status, cause: format!("it answers {status:?}"), ..Failed::default() }),
    }
}
