# shellcheck shell=sh
# Keeps a patch from installing this version where it can't work beside the others. An installation by hand is never refused.
# scripts/package puts this file in front of the script that runs before an installation.
#
# The agent that runs the patch is an older one, and so are the programs that answer here.
# shellcheck disable=SC2154 # scripts/package sets $name.

# The only earlier release that works beside this one, and its feature level.
previous_release=0.7
previous_level=10

command_line_of() {
    tr '\0' ' ' <"/proc/$1/cmdline"
} 2>/dev/null

# Prints the command line of the package manager, if an agent's patch has started it.
#
# Each agent that can patch starts apt or dnf from a worker with these arguments, and hides its own variables from them.
# A person's apt or dnf is no descendant of that worker, not even in a `rollcall run` or under a lock.
patch_command() {
    child=$$
    while parent=$(sed -n 's/^PPid:[[:space:]]*//p' "/proc/$child/status" 2>/dev/null) && [ "${parent:-0}" != 0 ]; do
        case $(command_line_of "$parent") in
            '/proc/self/exe package-worker {"patch":'*) command_line_of "$child" && return ;;
        esac
        child=$parent
    done
    return 1
}

# age_of VERSION: prints `older`, `previous`, `newer` or `unknown`. Version 0.2.0 calls itself 0.1.0, and both are older.
age_of() {
    case $1 in
        "$previous_release".*) echo previous ;;
        [0-9]*.[0-9]*) if printf '%s\n' "$1" "$previous_release" | sort -CV; then echo older; else echo newer; fi ;;
        *) echo unknown ;;
    esac
}

# Prints the data folder of each running peer, which holds its lock, and that of the config.
peer_folders() {
    for program in /proc/[0-9]*/exe; do
        # shellcheck disable=SC3013 # dash and bash have -ef.
        [ ! "$program" -ef /usr/bin/rollcall-coordinator ] || readlink "${program%exe}"fd/* | sed -n 's|/lock$||p'
    done
    configured=$(sed -n "s/^[[:space:]]*data_dir[[:space:]]*=[[:space:]]*[\"']\([^\"']*\).*/\1/p" /etc/rollcall/coordinator.toml) || true
    echo "${configured:-/var/lib/rollcall-coordinator}"
} 2>/dev/null

# ask_peer FOLDER ARGUMENT…: the local socket needs no login, in an open and in a secure cluster.
ask_peer() {
    folder=$1
    shift
    rollcall --local="$folder" --timeout 30s --output json "$@"
} 2>/dev/null

# Reads the list of nodes, and prints the name and the agent's version of each one that is too old. It has those that are away too.
older_agents() {
    sed -En 's/^      "(name|agent_version)": "?([^",]*).*/\2/p' | while read -r node && read -r version; do
        case $(age_of "$version") in
            older | unknown) echo "$node ($version)" ;;
        esac
    done
}

# cluster_obstacle FOLDER: prints why a new peer can't take the place of this one.
cluster_obstacle() {
    if ! command -v rollcall >/dev/null; then
        echo "without the package rollcall, it can't ask the peer for the versions in the cluster"
    elif ! status=$(ask_peer "$1" cluster status) || ! nodes=$(ask_peer "$1" node list); then
        echo "the peer in $1 does not answer, so the versions in the cluster are unknown"
    else
        level=$(printf '%s\n' "$status" | sed -n 's/^  "feature_level": \([0-9]*\),$/\1/p')
        agents=$(printf '%s\n' "$nodes" | older_agents | sed -n '1,3p; 4s/.*/more/p' | paste -sd , - | sed 's/,/, /g')
        if [ "${level:-0}" -lt $previous_level ]; then
            echo "the cluster has feature level ${level:-unknown}, so a peer is older than $previous_release"
        elif [ -n "$agents" ]; then
            echo "the cluster has agents before $previous_release: $agents"
        fi
    fi
}

# package_obstacle PACKAGE: prints why a patch must not replace it.
package_obstacle() {
    [ -e "/usr/bin/$1" ] || return 0
    installed=$("/usr/bin/$1" --version 2>/dev/null | cut -d ' ' -f 2)
    case $1:$(age_of "$installed") in
        *:older) echo "$1 $installed is older than $previous_release" ;;
        *:unknown) echo "/usr/bin/$1 does not tell its version" ;;
        rollcall-coordinator:previous)
            peer_folders | sort -u | while read -r folder; do
                # A peer without an identity belongs to no cluster.
                [ ! -e "$folder/identity" ] || cluster_obstacle "$folder"
            done
            ;;
    esac
}

# Rollcall's packages in one patch refuse together, in any order. Otherwise dpkg would leave the others unconfigured.
patch_obstacles() {
    manager=$(patch_command) || return 0
    for package in rollcall-coordinator rollcall-node rollcall; do
        if [ $package = "$name" ] || printf '%s\n' "$manager" | grep -q "/${package}[-_][0-9]"; then
            package_obstacle $package
        fi
    done
}

# guard_against_patch PREFIX: the agent reports a line that begins like an error of the package manager.
guard_against_patch() {
    obstacle=$(patch_obstacles | sed -n 1p)
    [ -n "$obstacle" ] || return 0
    echo "$1 a patch can't upgrade Rollcall here: $obstacle. Upgrade it by hand on every machine." \
        "If a peer is older than $previous_release, first stop all peers. Services keep running." >&2
    exit 1
}
