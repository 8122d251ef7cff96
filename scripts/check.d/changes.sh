# shellcheck shell=bash
# Finds the crates that an edit can have broken. Source this file in the checkout's top folder, after needs.sh.
#
# A record lists the checksum of each source file, and which are executable. Comparing two records needs no git, and a commit hides no edit.

# find_sources ACTION…
find_sources() {
    find . \( -name .git -o -name target -o -name node_modules -o -path "./$(realpath -m --relative-to=. "$TARGET")" \) -prune \
        -o -xtype f "$@"
}

# print_record: prints the record of the checkout. Its first line is the compiler, which counts as a file outside the crates.
print_record() {
    echo "$(rustc --version --verbose | cksum) ./rustc"
    find_sources -print0 | xargs -0 cksum
    find_sources -perm -u+x -printf 'is executable %p\n'
}

# changed_files RECORD RECORD: prints the files that were added, changed or removed.
changed_files() {
    LC_ALL=C sort "$1" "$2" | uniq -u | cut -d ' ' -f 3- | sed 's|^\./||' | sort -u
}

# list_crates CARGO_TREE_OPTION…: prints the name and the folder of each crate of the workspace that cargo lists.
list_crates() {
    local line
    cargo tree --workspace --locked --all-features --edges normal,build,dev --prefix none "$@" | sed 's/ (\*)$//' | sort -u |
        while read -r line; do
            [[ ! $line =~ \((/.*)\)$ ]] || echo "${line%% *} $(realpath --relative-to=. "${BASH_REMATCH[1]}")"
        done
}

# affected_crates RECORD RECORD: prints the folders of the changed crates, and of all crates whose code or tests use them.
# Prints only `.` if any crate may be affected: tests and build scripts read the manual, the packs and other files outside the crates.
affected_crates() {
    local crates files name folder options=()
    local -A name_of=()
    [ -f "$1" ] || { echo . && return; }
    files=$(changed_files "$1" "$2")
    [ -n "$files" ] || return 0
    crates=$(list_crates --depth 0)
    while read -r name folder; do
        name_of[$folder]=$name
    done <<<"$crates"
    while read -r folder; do
        until [ -n "${name_of[$folder]:-}" ]; do
            [[ $folder = */* ]] || { echo . && return; }
            folder=${folder%/*}
        done
        options+=(--invert "${name_of[$folder]}")
    done <<<"$files"
    list_crates "${options[@]}" | cut -d ' ' -f 2- | sort
}
