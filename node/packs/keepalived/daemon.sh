# Reads keepalived's configuration and state. systemd runs this code too, so it uses nothing else of the pack.
# shellcheck shell=sh

# expand_config FILE: prints it with the included files in place of their lines. A line that it can't resolve stays.
expand_config() (
    depth=$((${depth:-0} + 1))
    [ $depth -le 10 ] && cd "${1%/*}/" || exit
    while IFS= read -r line || [ -n "$line" ]; do
        # shellcheck disable=SC2016 # This is keepalived's variable.
        case $line in *'${_PWD}'*) line=${line%%'${_PWD}'*}$PWD${line#*'${_PWD}'} ;; esac
        pattern=
        # shellcheck disable=SC2016 # The pattern excludes these characters.
        case $line in *include*) pattern=$(printf '%s\n' "$line" | sed -nE 's/^\s*include[rmwba]?\s+"?([^"${}[:space:]]+)"?\s*([#!].*)?$/\1/p') ;; esac
        [ -n "$pattern" ] || printf '%s\n' "$line"
        for file in $pattern; do
            case $file in /*) ;; *) file=$PWD/$file ;; esac
            # keepalived skips an executable file.
            [ ! -f "$file" ] || [ -x "$file" ] || expand_config "$file" || exit
        done
    done <"$1"
)

# Prints the dumps that root has written, each after its inode and time. Any user can create files in /tmp.
list_dumps() {
    find "${dump_path%/*}/" -maxdepth 1 -type f -user 0 \( -name "$dump_name" -o -name "${dump_name%.*}.*.${dump_name##*.}" \) \
        -printf '%i:%T@ %p\n' 2>/dev/null
}

# locate_dump PID CONFIG
locate_dump() {
    dump_path=$(expand_config "$2" | awk '$1 == "state_dump_file" { gsub(/"/, ""); print $2; exit }')
    case $dump_path in '' | */) dump_path=${dump_path}keepalived.data ;; esac
    temporary=$(tr '\0' '\n' <"/proc/$1/environ" | sed -n 's/^TMPDIR=//p')
    case $dump_path in /*) ;; *) dump_path=${temporary:-/tmp}/$dump_path ;; esac
    dump_path=/proc/$1/root$dump_path
    dump_name=${dump_path##*/}
}

# read_dump PID CONFIG SECONDS: has keepalived write its state, and sets $dump. Never print it: it can hold a password.
read_dump() {
    [ -n "${dump_path:-}" ] || locate_dump "$1" "$2"
    earlier_dumps=$(list_dumps)
    for try in $(seq 0 $(($3 * 10))); do
        # keepalived ignores the signal while it starts.
        [ $((try % 10)) != 0 ] || kill -USR1 "$1" || return
        sleep 0.1
        new_dump=$(list_dumps | grep -vxF -m 1 -- "$earlier_dumps") || continue
        dump=$(cat "${new_dump#* }")
        # This section is the last.
        case $dump in *'< Interfaces >'*) return 0 ;; esac
    done
    return 1
}
