# Appends stdin to the log $1. Above $2 bytes, rotates the log to $1.1, replacing the previous one.
# At the end of the input, removes the empty cgroups whose paths start with $3, because the agent may be gone.

# A shutdown sends the stop signal to the whole scope. The service's last output must still reach the log.
trap '' HUP INT QUIT TERM USR1 USR2
umask 077
left_out=
while :; do
    # `dd` writes input as it arrives. It copies at most 4 MiB between two size checks.
    if stats=$(dd bs=4096 count=1024 2>&1 >>"$1"); then
        if [ "$(wc -c <"$1")" -gt "$2" ]; then
            if [ -e "$1.1" ]; then left_out='; what was printed before that is left out'; fi
            mv -f "$1" "$1.1" && echo "-- what was printed before is in ${1##*/}.1$left_out" >"$1"
        fi
    else
        # Discard output while the disk is full, so the service does not block.
        stats=$(dd bs=4096 count=1 2>&1 >/dev/null) || exit 1
    fi
    case $stats in 0+0*) break ;; esac
done
if [ -n "$3" ]; then rmdir "$3"*; fi
