# shellcheck shell=bash
# The shell that runs one page: session.sh FOLDER REPOSITORY PROGRAMS. shell.rs starts it in new namespaces.
# Reads the name of a script per line, runs it with its output in NAME.out, and prints its exit code.
set -eE -o pipefail
[ $$ = 1 ] || { echo "this script changes mounts: it runs only in its own namespaces" >&2; exit 1; }

export HOME=$1/memory/home USER=anna LANG=C.UTF-8
# On a busy machine, unoptimized peers can need more than the default of 10 s.
export ROLLCALL_TIMEOUT=60s
PATH=$3:$PATH:$3/../tools/bin:/usr/sbin
for tool in curl grpcurl ip jq pgrep redis-server; do
    command -v $tool >/dev/null || {
        echo "$tool is missing: scripts/test --system installs it" >&2
        exit 1
    }
done

ip link set lo up
mkdir "$1/memory"
mount -t tmpfs tmpfs "$1/memory"
# Pages install files and add a user. These changes go to memory.
for folder in /etc /srv /usr/local/bin /usr/local/share /var/lib /var/log; do
    layer=$1/memory/system$folder
    mkdir -p "$layer/upper" "$layer/work"
    mount -t overlay overlay -o "lowerdir=$folder,upperdir=$layer/upper,workdir=$layer/work" $folder
done
# The working folder looks like a checkout after a build.
mkdir -p "$HOME/target"
cd "$HOME"
ln -s "$2/scripts" "$2/node" .
ln -s "$3" target/debug
ln -s "$3" target/release
MANUAL=$2/jepsen/tests/manual
. "$MANUAL/helpers.sh"

set +e
# The trap also catches a failure in the middle of a loop or a list.
trap 'session_code=$?' ERR
echo ready
while read -r session_script; do
    session_code=0
    # shellcheck source=/dev/null
    . "$session_script" >"$session_script.out" 2>&1 </dev/null
    # shellcheck disable=SC2034 # The pages read it.
    PREVIOUS_OUTPUT=$session_script.out
    echo $session_code
done
