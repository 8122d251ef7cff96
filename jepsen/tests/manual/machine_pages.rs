//! The pages that the suite `machines` runs, because they install packages.

pub const INSTALL_PAGE: &str = "docs/install.md";
pub const SYSTEMD_PAGE: &str = "docs/systemd.md";
pub const REDIS_PAGE: &str = "docs/redis.md";
pub const NGINX_PAGE: &str = "docs/nginx.md";
pub const DEPLOY_PAGE: &str = "docs/deploy.md";
pub const POSTGRESQL_PAGE: &str = "docs/postgresql.md";
pub const PATCHING_PAGE: &str = "docs/patching.md";
pub const NIGHTLY_PAGE: &str = "docs/nightly.md";
pub const SCHEDULES_PAGE: &str = "docs/schedules.md";
pub const ALERTS_PAGE: &str = "docs/alerts.md";
pub const PROVISIONING_PAGE: &str = "docs/provisioning.md";
pub const CONFIG_PAGE: &str = "docs/config-changes.md";
pub const STAGING_PAGE: &str = "docs/staging.md";
pub const HAPROXY_PAGE: &str = "docs/haproxy.md";
pub const REPAIR_PAGE: &str = "docs/repair.md";
pub const UNINSTALL_PAGE: &str = "docs/uninstall.md";

pub const PAGES: [&str; 16] = [
    INSTALL_PAGE,
    SYSTEMD_PAGE,
    REDIS_PAGE,
    NGINX_PAGE,
    DEPLOY_PAGE,
    POSTGRESQL_PAGE,
    PATCHING_PAGE,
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
