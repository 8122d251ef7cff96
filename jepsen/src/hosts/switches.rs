//! Lets a client switch nodes off and on. The harness does it between its other actions, like the reboots.

use anyhow::{Context, Result};
use tokio::sync::{mpsc, oneshot};

use crate::hosts::Hosts;

/// BOUND: requests that wait. A client waits for each answer.
const QUEUE: usize = 1;

/// The state that a client asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Power {
    /// The node closes its connections and stops. A fault that ends may start it again.
    Off,
    /// The node runs.
    On,
}

#[derive(Debug)]
struct Request {
    node: String,
    power: Power,
    done: oneshot::Sender<()>,
}

/// The requests of the clients.
#[derive(Debug)]
pub struct Switches {
    switch: Switch,
    requests: mpsc::Receiver<Request>,
}

/// A client's handle.
#[derive(Debug, Clone)]
pub struct Switch(mpsc::Sender<Request>);

impl Default for Switches {
    fn default() -> Self {
        let (sender, requests) = mpsc::channel(QUEUE);
        Self { switch: Switch(sender), requests }
    }
}

impl Switches {
    /// A handle for a client.
    pub fn switch(&self) -> Switch {
        self.switch.clone()
    }
}

impl Switch {
    /// Returns once the node is in that state.
    pub async fn turn(&self, node: &str, power: Power) -> Result<()> {
        let (done, answer) = oneshot::channel();
        self.0.send(Request { node: node.to_owned(), power, done }).await.ok().context("the hosts are gone")?;
        answer.await.with_context(|| format!("{node} was not switched"))
    }
}

impl Hosts {
    pub(super) async fn switch_those_asked_for(&mut self) -> Result<()> {
        while let Ok(Request { node, power, done }) = self.switches.requests.try_recv() {
            match (power, self.named(&node)?.machine.is_running()) {
                (Power::Off, true) => self.shut_down(&node).await?,
                (Power::On, false) => self.named_mut(&node)?.machine.switch_on().await?,
                (Power::Off, false) | (Power::On, true) => {}
            }
            // The client may have given up.
            let _ = done.send(());
        }
        Ok(())
    }

    /// Kills the agent first, so that its peer notices at once.
    async fn shut_down(&mut self, node: &str) -> Result<()> {
        let host = self.named(node)?;
        host.hold()?;
        if let Some(process) = host.process() {
            host.kill(process).await?;
            self.witness.killed(node, "agent")?;
        }
        self.cut_power(node).await?;
        self.named(node)?.release()
    }
}
