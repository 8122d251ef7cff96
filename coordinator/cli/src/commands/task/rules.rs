//! The options that `patch` and `schedule set` share.

use clap::ValueEnum;
use rollcall_proto::v1;

use crate::remote::app::App;

/// Which updates a patch installs, and what it may disturb.
#[derive(Debug, clap::Args)]
pub struct RuleArgs {
    /// Install only security updates, and the packages that they need
    #[arg(long)]
    security: bool,
    /// Leave out the packages that match, like 'linux-*'; repeat it for more
    #[arg(long, value_name = "PATTERN", value_delimiter = ',', value_parser = crate::commands::access::pattern)]
    exclude: Vec<String>,
    /// Only list the units that match, and do not restart them; repeat it for more
    #[arg(long, value_name = "PATTERN", value_delimiter = ',', value_parser = crate::commands::access::pattern)]
    no_restart: Vec<String>,
    /// When to reboot; if-needed does so for a new kernel, or when the distribution asks for it
    #[arg(long, value_name = "if-needed|never|always", default_value = "if-needed", hide_possible_values = true)]
    reboot: Reboot,
    /// How many machines without a group may be down at once; it is also the default of --parallel [default: 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub ungrouped_parallel: Option<u32>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Reboot {
    IfNeeded,
    Never,
    Always,
}

impl RuleArgs {
    /// The job has no versions.
    pub fn to_job(&self, remove_old_kernels: bool, app: &App) -> v1::PatchJob {
        let reboot = match self.reboot {
            Reboot::IfNeeded => "if-needed",
            Reboot::Never => "never",
            Reboot::Always => "always",
        };
        let rules = v1::PatchRules {
            security: self.security,
            exclude: self.exclude.clone(),
            reboot: reboot.to_owned(),
            no_restart: self.no_restart.clone(),
            remove_old_kernels,
            packages: Vec::new(),
            accept: Vec::new(),
            on_failure: String::new(),
            ungrouped_parallel: self.ungrouped_parallel.unwrap_or(0),
        };
        v1::PatchJob {
            rules: Some(rules),
            sets: Vec::new(),
            timeout_ms: app.config.job_timeout.map_or(0, |limit| limit.0),
        }
    }
}
