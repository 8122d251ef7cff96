//! Writes the health check for a URL, a port or a command.

use std::path::Path;

use rollcall_upgrades::Check;

use super::command_line;

const HEAD: &str = "# Runs on the node. Exit 0 means healthy, and exit 2 means unhealthy.";

/// The text of the `health-check` hook.
pub fn hook(check: Option<&str>, folder: &Path) -> Result<String, String> {
    let Some(check) = check else {
        let advice = "# This shows only that the process runs. Replace it with a request to the service.";
        return Ok(format!("#!/bin/sh\n{HEAD}\n{advice}\n[ -d \"/proc/${{ROLLCALL_PID:-none}}\" ] || exit 2\n"));
    };
    match check.parse()? {
        Check::Url(url) => url_hook(&url),
        Check::Port { host, port } => {
            let host = host.as_deref().unwrap_or("localhost");
            Ok(format!("#!/bin/bash\n{HEAD}\n: <>/dev/tcp/{host}/{port} || exit 2\n"))
        }
        Check::Command(command) => {
            let command = command_line::checked(&command, folder)?;
            Ok(format!("#!/bin/sh\n{HEAD}\ncd \"$ROLLCALL_PKG_PATH\" || exit 2\n(\n    {command}\n) || exit 2\n"))
        }
    }
}

fn url_hook(url: &str) -> Result<String, String> {
    let url = shlex::try_quote(url).map_err(|error| error.to_string())?;
    Ok(format!(
        r#"#!/bin/sh
{HEAD}
url={url}
if command -v curl >/dev/null; then
    curl --fail --silent --show-error --globoff --noproxy '*' --max-time 8 --output /dev/null "$url" 2>&1 || exit 2
elif command -v wget >/dev/null; then
    http_proxy='' https_proxy='' wget -q -T 8 -O /dev/null "$url" || {{ echo "no good answer from $url"; exit 2; }}
else
    echo 'this check needs curl or wget on the node'
    exit 2
fi
"#
    ))
}
