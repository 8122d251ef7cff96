//! The pages and sections that the suite `machines` runs, because they install packages.

pub const INSTALL_PAGE: &str = "docs/start/install.md";
pub const FIRST_NIGHT_PAGE: &str = "docs/start/first-night.md";
pub const SYSTEMD_PAGE: &str = "docs/extend/systemd.md";
pub const REDIS_PAGE: &str = "docs/guides/upgrade.md#redis";
pub const NGINX_PAGE: &str = "docs/guides/upgrade.md#nginx";
pub const POSTGRESQL_PAGE: &str = "docs/guides/upgrade.md#postgresql";
pub const DEPLOY_PAGE: &str = "docs/guides/deploy.md";
pub const CHANNELS_PAGE: &str = "docs/guides/channels.md";
pub const PATCHING_PAGE: &str = "docs/guides/patch.md";
pub const ROLLBACK_PAGE: &str = "docs/guides/rollback.md";
pub const NIGHTLY_PAGE: &str = "docs/guides/nightly.md#replace-unattended-upgrades";
pub const SCHEDULES_PAGE: &str = "docs/guides/nightly.md#change-or-try-a-schedule";
pub const ALERTS_PAGE: &str = "docs/extend/alertmanager.md";
pub const PROVISIONING_PAGE: &str = "docs/guides/machines.md#join-by-cloud-init-or-ansible";
pub const CONFIG_PAGE: &str = "docs/guides/change.md#change-a-configuration";
pub const STAGING_PAGE: &str = "docs/guides/staging.md";
pub const HAPROXY_PAGE: &str = "docs/extend/recipes.md";
pub const REPAIR_PAGE: &str = "docs/guides/machines.md#switch-a-machine-off-for-a-repair";
pub const UNINSTALL_PAGE: &str = "docs/guides/upgrade-rollcall.md#remove-rollcall";

pub const PAGES: &[&str] = &[
    INSTALL_PAGE,
    FIRST_NIGHT_PAGE,
    SYSTEMD_PAGE,
    REDIS_PAGE,
    NGINX_PAGE,
    POSTGRESQL_PAGE,
    DEPLOY_PAGE,
    CHANNELS_PAGE,
    PATCHING_PAGE,
    ROLLBACK_PAGE,
    NIGHTLY_PAGE,
    SCHEDULES_PAGE,
    ALERTS_PAGE,
    PROVISIONING_PAGE,
    CONFIG_PAGE,
    STAGING_PAGE,
    HAPROXY_PAGE,
    REPAIR_PAGE,
    UNINSTALL_PAGE,
];
