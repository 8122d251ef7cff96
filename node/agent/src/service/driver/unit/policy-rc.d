#!/bin/sh
# Written by rollcall-node for the duration of an install hook.
# Packages that the hook installs start no services. All other callers get the machine's own policy.
if [ -n "${ROLLCALL_UNIT:-}" ]; then exit 101; fi
if [ -x "$0.before-rollcall" ]; then exec "$0.before-rollcall" "$@"; fi
exit 0
