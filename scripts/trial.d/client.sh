# shellcheck shell=bash
# Runs on the client's machine.
#
#   client.sh load ADDRESS…       one writer for each address, which adds `TIME NUMBER ok|failed` to /mnt/trial/writes
#   client.sh FUNCTION ARGUMENT…  runs a function of the pack's trial.bash
set -o pipefail
# shellcheck source=scripts/trial.d/definition.sh
. /mnt/trial/definition.sh
read_definition "$PACK_FOLDER/trial.bash"

# BOUND: a write that takes longer has no acknowledgement.
WRITE_SECONDS=5

# write_forever ADDRESS FIRST_NUMBER: the numbers of two writers end in different digits.
write_forever() {
    local number result
    for ((number = $2; ; number += 10)); do
        result=ok
        timeout -s KILL $WRITE_SECONDS bash -o pipefail -c 'write "$@"' - "$1" $number &>"/mnt/trial/reply.$1" </dev/null || result=failed
        echo "$EPOCHREALTIME $number $result" >>/mnt/trial/writes
        sleep 0.15
    done
}

load() {
    local address
    # Each write has its own shell, which needs the pack's functions and variables.
    set -a
    read_definition "$PACK_FOLDER/trial.bash"
    set +a
    for address; do
        write_forever "$address" "1${address##*.}" 2>/dev/null &
    done
    wait
}

"$@"
