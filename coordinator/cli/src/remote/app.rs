//! What every command works with.

use std::time::Duration;

use crate::display::output::Output;
use crate::input::args::DEFAULT_PEER_DATA;
use crate::input::config::Config;
use crate::input::transport::Transport;
use crate::remote::client::Client;

/// The client, output and settings that commands use.
pub struct App {
    pub client: Client,
    pub output: Output,
    pub config: Config,
}

impl App {
    pub fn new(config: Config) -> Self {
        Self { client: Client::new(&config), output: Output::new(&config), config }
    }

    /// Returns a copy that uses the default local socket, unless the settings name a cluster.
    pub fn local_by_default(&self) -> Self {
        let mut config = self.config.clone();
        if !config.names_cluster {
            config.transport = Transport::local(DEFAULT_PEER_DATA.as_ref());
        }
        Self::new(config)
    }

    /// Returns a copy whose calls may take this much longer, unless `--timeout` is on the command line.
    pub fn with_more_time(&self, extra: Duration) -> Self {
        let mut config = self.config.clone();
        if config.watch_timeout.is_none() {
            config.timeout += extra;
        }
        Self::new(config)
    }

    /// Returns a copy whose watches end after `limit`.
    pub fn with_watch_timeout(&self, limit: Duration) -> Self {
        Self::new(Config { watch_timeout: Some(limit), ..self.config.clone() })
    }

    /// Returns a copy that uses another client.
    pub fn with_client(&self, client: Client) -> Self {
        Self { client, output: Output::new(&self.config), config: self.config.clone() }
    }
}
