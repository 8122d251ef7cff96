//! What a patch does to one machine, as the cluster is told. These types are stored on disks.

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, LeftOutReason};

use super::RebootRule;

/// BOUND: the changes, and the packages left out, that a report names.
const MAX_REPORTED: usize = 50;

/// What a patch does to one machine.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct PatchPlan {
    /// Such as `debian-12/amd64`.
    pub platform: String,
    /// The packages that it installs or removes.
    pub changes: Vec<PatchChange>,
    /// The number of further ones.
    pub more_changes: u32,
    /// The updates that it does not install.
    pub left_out: Vec<LeftOutPackage>,
    /// The number of further ones.
    pub more_left_out: u32,
    /// The groups whose services are drained, restarted and verified.
    pub groups: Vec<GroupName>,
    /// The other units that it restarts.
    pub restarted_units: Vec<String>,
    /// The units that keep replaced files, because they must not be restarted.
    pub listed_units: Vec<String>,
    /// Why the machine reboots, or empty.
    pub reboot: String,
    /// Why the machine needs a reboot that the rules forbid, or empty.
    pub reboot_left_out: String,
    /// What an operator should know beforehand.
    pub warnings: Warnings,
    /// After its turn: the packages' new configuration files that lie beside changed ones.
    pub new_config_files: Warnings,
    /// The sources that could not be refreshed, each with its error.
    pub dead_sources: Warnings,
    /// After its turn: the packages' scripts that have failed without failing the installation.
    pub failed_scripts: Warnings,
    /// What a person's patch does not do because of a risk or a suspect version, one sentence for each.
    pub put_off: Warnings,
    /// After a rollback's turn: how the files still differ from those before the patch.
    pub differences: Warnings,
    /// After its turn: what the turn could not check, such as sites or containers that it could not list.
    pub unchecked: Warnings,
    /// Those of the rules' patterns that match an installed package.
    pub matched_patterns: Warnings,
}

/// What a plan warns of. FORMAT: a journal stores none, because version 0.4 has fixed the layout of its plans.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Warnings(pub Vec<String>);

impl Encode for Warnings {
    fn encode<E: Encoder>(&self, _: &mut E) -> Result<(), EncodeError> {
        Ok(())
    }
}

impl<C> Decode<C> for Warnings {
    fn decode<D: Decoder<Context = C>>(_: &mut D) -> Result<Self, DecodeError> {
        Ok(Self::default())
    }
}

bincode::impl_borrow_decode!(Warnings);

/// One package that a patch installs.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PatchChange {
    /// Its name.
    pub name: String,
    /// The installed version, or empty for a new package.
    pub from: String,
    /// The new version, or empty for a removal.
    pub to: String,
    /// `security`, `other` or `unclassified`. In a rollback, `suspect` or `dependent`.
    pub class: String,
}

/// An update that a patch does not install.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LeftOutPackage {
    /// Its name.
    pub name: String,
    /// The version that the sources offer.
    pub version: String,
    /// Why.
    pub reason: LeftOutReason,
    /// Such as the group that has adopted it.
    pub detail: String,
}

impl PatchPlan {
    /// The plan with as many packages as a report names.
    #[must_use]
    pub fn cut(mut self) -> Self {
        let rest = |count: usize| u32::try_from(count.saturating_sub(MAX_REPORTED)).unwrap_or(u32::MAX);
        self.more_changes = self.more_changes.saturating_add(rest(self.changes.len()));
        self.more_left_out = self.more_left_out.saturating_add(rest(self.left_out.len()));
        self.changes.truncate(MAX_REPORTED);
        self.left_out.truncate(MAX_REPORTED);
        self
    }

    /// The plan for a machine that needs a reboot for `cause`, if for any.
    #[must_use]
    pub fn with_reboot(self, rule: RebootRule, cause: Option<String>) -> Self {
        let (reboot, reboot_left_out) = match rule {
            RebootRule::IfNeeded => (cause.unwrap_or_default(), String::new()),
            RebootRule::Never => (String::new(), cause.unwrap_or_default()),
            RebootRule::Always => (cause.unwrap_or_else(|| "--reboot always".to_owned()), String::new()),
            RebootRule::Again => (cause.unwrap_or_else(|| "it has broken after a reboot".to_owned()), String::new()),
        };
        Self { reboot, reboot_left_out, ..self }
    }

    /// The plan of a turn that installs and restarts, and leaves the reboot to a further one. `None` if it installs nothing.
    #[must_use]
    pub fn before_reboot(&self) -> Option<Self> {
        (!self.changes.is_empty()).then(|| self.clone().with_reboot(RebootRule::Never, Some(self.reboot.clone())))
    }

    /// The plan for a machine whose boot loader should take `expected`. If a boot has passed that over, the plan says so.
    #[must_use]
    pub fn with_kernels(mut self, expected: Option<&str>, running: &str) -> Self {
        let is_silent = self.reboot.is_empty() && self.reboot_left_out.is_empty();
        if let Some(expected) = expected.filter(|expected| is_silent && *expected != running) {
            self.reboot_left_out = format!("kernel {running} runs instead of {expected}");
        }
        self
    }
}
