# shellcheck shell=bash
# Runs on the client's machine.
#
#   client.sh load ADDRESS…       one writer for each address, which adds `TIME NUMBER ok|failed` to /mnt/trial/writes
#   client.sh connect ADDRESS     a writer with one long connection, until /mnt/trial/connected is removed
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
        sleep "${TRIAL_WRITE_PAUSE:-0.15}"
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

# print_numbers ADDRESS: each is new, and above those of the other writers.
print_numbers() {
    while [ -e /mnt/trial/connected ] && echo "${EPOCHREALTIME/./}${1##*.}"; do
        touch "/mnt/trial/connected.$1"
        sleep 0.2
    done
}

# The client connects again if the server has ended its connection.
connect() {
    local number
    while [ -e /mnt/trial/connected ]; do
        print_numbers "$1" | stay_connected "$1" 2>"/mnt/trial/reply.long.$1" | while read -r number; do
            [[ $number != +([0-9]) ]] || echo "$EPOCHREALTIME $number ok" >>/mnt/trial/writes
        done
        sleep 1
    done
}

# hold_request ADDRESS PORT PATH: for `stay_connected`. Keeps the connection of an HTTP request open until either side ends.
hold_request() {
    local reader
    exec 3<>"/dev/tcp/$1/$2" || return
    printf 'GET %s HTTP/1.1\r\nHost: trial\r\n\r\n' "$3" >&3
    cat <&3 >/dev/null &
    reader=$!
    while read -r _ && kill -0 $reader; do :; done
    kill $reader
}

"$@"
