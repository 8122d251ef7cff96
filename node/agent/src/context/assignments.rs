//! The services that groups assign to this node, and whether the node accepts them.
//!
//! The agent stores the assignments, so that it manages their services after a boot without a peer.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{MetadataExt as _, fchown};
use std::path::{Path, PathBuf};

use rollcall_ident::{GroupName, ReleaseIdent};
use rollcall_proto::v1::{AssignedService, AssignmentOrders};
use tokio::sync::watch;

use crate::context::config::{Config, ServiceConfig, default_interval};
use crate::context::driver_kind::DriverKind;
use crate::context::release_to_adopt::ReleaseToAdopt;
use crate::host::disk::{DiskError, read_sealed_text, seal_text, sync_dir, write_atomic};
use crate::host::systemd::UnitName;
use crate::tools::peers::CredentialStore;
use crate::tools::releases::Source;

/// The file in the data folder with one line for each service: its group, unit and adopted release.
const STORED: &str = "assignments";

/// The file in the data folder with which `rollcall-node join` allows assignments.
const CONSENT: &str = "managed";

/// A service that a group assigns to the node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Assigned {
    /// Its group.
    pub group: GroupName,
    unit: Option<UnitName>,
    adopt: Option<ReleaseIdent>,
}

/// The latest assignments.
#[derive(Debug)]
pub struct Assignments {
    data_dir: PathBuf,
    credentials: CredentialStore,
    /// The config's `managed`, which overrides what `join` has stored.
    configured: Option<bool>,
    latest: watch::Sender<Vec<Assigned>>,
}

impl Assigned {
    fn parse(group: &str, unit: &str, adopt: &str) -> Option<Self> {
        fn optional<T: std::str::FromStr>(text: &str) -> Option<Option<T>> {
            if text.is_empty() { Some(None) } else { text.parse().ok().map(Some) }
        }
        Some(Self { group: group.parse().ok()?, unit: optional(unit)?, adopt: optional(adopt)? })
    }

    fn from_line(line: &str) -> Option<Self> {
        let mut words = line.split_whitespace();
        Self::parse(words.next()?, words.next().unwrap_or_default(), words.next().unwrap_or_default())
    }

    fn to_line(&self) -> String {
        let unit = self.unit.as_ref().map_or("", UnitName::as_str);
        format!("{} {unit} {}\n", self.group, self.adopt.as_ref().map(ToString::to_string).unwrap_or_default())
    }
}

impl From<Assigned> for ServiceConfig {
    fn from(Assigned { group, unit, adopt }: Assigned) -> Self {
        Self {
            group,
            driver: if unit.is_some() { DriverKind::Systemd } else { DriverKind::Supervise },
            adopt: adopt.filter(|_| unit.is_some()).map(ReleaseToAdopt::assigned),
            unit,
            source: Source::Peers,
            health_check_interval: default_interval(),
            config: toml::Table::new(),
        }
    }
}

impl Assignments {
    /// Reads the stored assignments. Damaged ones count as none, until the next orders restore them.
    #[must_use]
    pub fn load(config: &Config) -> Self {
        let text = read_sealed_text(&config.data_dir.join(STORED)).ok().flatten().unwrap_or_default();
        let latest = watch::Sender::new(text.lines().filter_map(Assigned::from_line).collect());
        Self {
            data_dir: config.data_dir.clone(),
            credentials: config.credential_store(),
            configured: config.managed,
            latest,
        }
    }

    /// Whether the node accepts assignments. `join` may change that while the agent runs.
    #[must_use]
    pub fn is_managed(&self) -> bool {
        // Anybody can assign in an open cluster, so the consent of a join counts only with its key.
        self.configured.unwrap_or_else(|| self.data_dir.join(CONSENT).exists() && self.credentials.has_certificate())
    }

    /// The assignments, or none if the node does not accept them.
    #[must_use]
    pub fn accepted(&self) -> Vec<Assigned> {
        if self.is_managed() { self.latest.borrow().clone() } else { Vec::new() }
    }

    /// The configured services, then the assigned ones of other groups.
    #[must_use]
    pub fn with_own(&self, config: &Config) -> Vec<ServiceConfig> {
        let assigned = self.accepted().into_iter().filter(|it| config.services.iter().all(|own| own.group != it.group));
        config.services.iter().cloned().chain(assigned.map(ServiceConfig::from)).collect()
    }

    /// Subscribes to changes.
    #[must_use]
    pub fn subscribe(&self) -> watch::Receiver<Vec<Assigned>> {
        self.latest.subscribe()
    }

    /// Takes the assignments of new orders.
    ///
    /// INVARIANT I-40: a node that has not allowed assignments neither stores nor follows them.
    pub fn receive(&self, orders: &AssignmentOrders) {
        let parse = |it: &AssignedService| Assigned::parse(&it.group, &it.unit, &it.adopt);
        let Some(mut services) = orders.services.iter().map(parse).collect::<Option<Vec<_>>>() else {
            return tracing::error!("ignoring invalid assignments");
        };
        if !services.is_empty() && !self.is_managed() {
            services.clear();
        }
        if services == *self.latest.borrow() {
            return;
        }
        // CRASH: store first, or a boot without a peer could leave a started service unmanaged.
        let text: String = services.iter().map(Assigned::to_line).collect();
        match write_atomic(&self.data_dir.join(STORED), seal_text(&text).as_bytes()) {
            Ok(()) => drop(self.latest.send_replace(services)),
            Err(error) => tracing::error!(%error, "can't store the assignments; the next orders repeat them"),
        }
    }
}

/// Stores whether the node accepts assignments.
///
/// # Errors
/// [`DiskError`]
pub fn store_consent(data_dir: &Path, is_managed: bool) -> Result<(), DiskError> {
    let path = data_dir.join(CONSENT);
    let stored = if is_managed { create_consent(&path, data_dir) } else { fs::remove_file(&path) };
    let already_so = if is_managed { ErrorKind::AlreadyExists } else { ErrorKind::NotFound };
    match stored {
        Err(error) if error.kind() != already_so => Err(DiskError::new("write", &path)(error)),
        _ => sync_dir(data_dir),
    }
}

/// Root may run this in the folder of the agent's user, so it follows no link and gives the file to that user.
fn create_consent(path: &Path, data_dir: &Path) -> io::Result<()> {
    let mut file = File::create_new(path)?;
    if file.metadata()?.uid() == 0 {
        fchown(&file, Some(data_dir.metadata()?.uid()), None)?;
    }
    file.write_all(b"Admins of the cluster may assign services to this node while this file exists.\n")?;
    file.sync_all()
}
