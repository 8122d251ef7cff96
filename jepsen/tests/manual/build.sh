# shellcheck shell=bash
# Writes the release that loopback/teams.md uploads.
mkdir -p build/hooks
echo 'ident = "acme/app/1.0.0/20260101000000"' >build/rollcall.toml
printf '#!/bin/sh\nexec sleep infinity\n' | install /dev/stdin build/hooks/run
