//! A Redis connection with a timeout on every call.

use std::net::SocketAddr;
use std::time::Duration;

use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, Client, FromRedisValue, RedisError, RedisResult};

/// BOUND: connecting on loopback is immediate unless the process is frozen.
const CONNECTS_WITHIN: Duration = Duration::from_secs(1);

/// BOUND: one reply. This is longer than the timeout of `WAIT`.
const ANSWERS_WITHIN: Duration = Duration::from_secs(2);

/// A connection for one task, because `WAIT` covers only the writes of its own connection.
pub struct Link {
    connection: MultiplexedConnection,
}

impl Link {
    /// Connects.
    pub async fn connect(address: SocketAddr) -> RedisResult<Self> {
        let client = Client::open(format!("redis://{address}/"))?;
        let config = AsyncConnectionConfig::new()
            .set_connection_timeout(Some(CONNECTS_WITHIN))
            .set_response_timeout(Some(ANSWERS_WITHIN));
        let connection = client.get_multiplexed_async_connection_with_config(&config).await?;
        Ok(Self { connection })
    }

    /// Sends one command.
    pub async fn ask<T: FromRedisValue>(&mut self, words: &[&str]) -> RedisResult<T> {
        command(words).query_async(&mut self.connection).await
    }

    /// Reads many keys at once.
    pub async fn get_all(&mut self, keys: &[&str]) -> RedisResult<Vec<Option<String>>> {
        let mut pipe = redis::pipe();
        for key in keys {
            pipe.get(*key);
        }
        pipe.query_async(&mut self.connection).await
    }
}

/// Where a `MOVED` or `ASK` points to.
pub fn redirected_to(error: &RedisError) -> Option<SocketAddr> {
    let (address, _) = error.redirect_node()?;
    address.parse().ok()
}

fn command(words: &[&str]) -> redis::Cmd {
    let mut words = words.iter();
    let mut command = redis::cmd(words.next().copied().unwrap_or_default());
    for word in words {
        command.arg(*word);
    }
    command
}
