# Rebuilds an installed Debian package from its files and dpkg's database.
#
# Every file in the result has the checksum that dpkg recorded. dpkg records no owners, modes or link targets, so these
# are taken as they are. dpkg applies diversions and statoverrides again when it installs the result.
# shellcheck shell=sh

# rebuild_package NAME FILE: exits with the cause as its last line if it fails. Call it in a subshell.
rebuild_package() {
    exec 2>&1
    name=$(dpkg_name "$1") work=${archives?}/rebuild root=${DPKG_ROOT:-}
    tree=$work/tree
    trap 'rm -rf "$work"' EXIT
    umask 022
    rm -rf "$work" && mkdir -m 700 "$work" && mkdir -p "$tree/DEBIAN" || exit
    case $(dpkg-query -W -f '${db:Status-Status}' "$name") in
        installed | triggers-*) ;;
        *) fail "dpkg has not finished installing it" ;;
    esac
    copy_control_files && list_paths >"$work/paths" || exit
    filters=$(path_filters)
    sort_paths <"$work/paths" 3>"$work/folders" 4>"$work/files" 5>"$work/checksums" 6>"$tree/DEBIAN/conffiles" || exit
    # A folder such as /lib may be a link on this machine.
    copy_paths "$work/folders" --dereference && copy_paths "$work/files" || exit
    check_copies
    dpkg-deb -Zgzip -z1 --build "$tree" "$work/package.deb" >/dev/null || exit
    # Others may read the package only if they may read all its files.
    private=$(find "$tree" \( -type f ! -perm -o=r -o -type d ! -perm -o=x ! -empty \) -print -quit) || exit
    [ -z "$private" ] || chmod 600 "$work/package.deb" || exit
    sync "$work/package.deb" && mv "$work/package.deb" "$2"
}

copy_control_files() {
    dpkg-query --status "$name" |
        awk '/^[^ ]/ { is_state = /^(Status|Conffiles|Config-Version|Triggers-(Pending|Awaited)):/ } !is_state' \
            >"$tree/DEBIAN/control" || return
    for member in $(dpkg-query --control-list "$name"); do
        dpkg-query --control-show "$name" "$member" >"$tree/DEBIAN/$member" || return
        case $member in preinst | postinst | prerm | postrm | config) chmod 755 "$tree/DEBIAN/$member" ;; esac
    done
}

# Prints two lines for each path: KIND CHECKSUM PATH, and where it is after diversions. The kind `other` is a link, an
# empty folder, or a file without a checksum.
list_paths() {
    touch "$tree/DEBIAN/md5sums"
    dpkg-query -W -f '${Conffiles}\n' "$name" >"$work/conffiles" && dpkg-query -L "$name" >"$work/list" || return
    awk '
        FILENAME ~ /md5sums$/ { path = substr($0, 35); sub(/^(\.?\/)?/, "/", path); sum[path] = $1; kind[path] = "file" }
        FILENAME ~ /conffiles$/ && NF {
            is_obsolete = sub(/( obsolete| remove-on-upgrade)+$/, "")
            path = substr($0, 2, length($0) - length($NF) - 2)
            sum[path] = $NF
            kind[path] = is_obsolete ? "obsolete" : "conffile"
        }
        FILENAME !~ /list$/ || $0 == "/." { next }
        /^\// { paths[++count] = place[$0] = parent = $0; sub(/\/[^\/]*$/, "", parent); kind[parent] = "folder" }
        /^(locally diverted|diverted by [^ ]+) to: / { place[paths[count]] = substr($0, index($0, ": ") + 2) }
        END {
            for (i = 1; i <= count; i++) {
                path = paths[i]
                print (path in kind ? kind[path] : "other"), (path in sum ? sum[path] : "-"), path "\n" place[path]
            }
        }' "$tree/DEBIAN/md5sums" "$work/conffiles" "$work/list"
}

# Reads list_paths. Writes folders to descriptor 3, other paths to 4, checksums to 5 and configuration files to 6.
sort_paths() {
    while read -r kind checksum path && read -r place; do
        case $kind in
            obsolete) continue ;;
            folder) [ ! -d "$root$path" ] || print_line ".$path" >&3; continue ;;
            conffile) sort_conffile || return; continue ;;
        esac
        if [ ! -e "$root$place" ] && [ ! -L "$root$place" ]; then
            may_be_missing || fail "$place is missing"
            continue
        fi
        if [ "$kind" = file ]; then
            { [ -f "$root$place" ] && [ ! -L "$root$place" ]; } || fail "$place was changed"
            print_line "$checksum  ${path#/}" >&5
        elif [ -f "$root$place" ] && [ ! -L "$root$place" ]; then
            fail "dpkg has no checksum for $place"
        fi
        add_path || return
    done
}

# An edited file stays out, and dpkg then leaves it alone. As part of the package it would count as unedited after a
# rollback, and the next update would overwrite it. An empty file stands for a deleted one, which then stays deleted.
sort_conffile() {
    if [ ! -e "$root$place" ] && [ ! -L "$root$place" ]; then
        mkdir -p "$tree${path%/*}" && true >"$tree$path" && print_line "$path" >&6
    elif [ -f "$root$place" ] && [ ! -L "$root$place" ] && [ "$(md5sum <"$root$place")" = "$checksum  -" ]; then
        print_line "$checksum  ${path#/}" >&5 && print_line "$path" >&6 && add_path
    fi
}

add_path() {
    if [ "$place" = "$path" ]; then
        print_line ".$path" >&4
    else
        mkdir -p "$tree${path%/*}" && cp -aT "$root$place" "$tree$path"
    fi
}

# Documentation, what dpkg was told to leave out, and folders or links that hold no programs.
may_be_missing() {
    case $kind:$path in
        *:/usr/share/doc/* | *:/usr/share/man/* | *:/usr/share/info/* | *:/usr/share/locale/*) return 0 ;;
        other:/etc/* | other:/run/* | other:/var/*) return 0 ;;
    esac
    verdict=include
    while read -r filter pattern; do
        # shellcheck disable=SC2254 # It is a pattern. As in dpkg, the last match counts.
        case $path in $pattern) verdict=$filter ;; esac
    done <<FILTERS
$filters
FILTERS
    [ "$verdict" = exclude ]
}

# Prints dpkg's path-exclude and path-include options as lines like `exclude /usr/share/doc/*`.
path_filters() {
    { grep -hs '' /etc/dpkg/dpkg.cfg.d/* /etc/dpkg/dpkg.cfg; apt-config dump --format '%v%n' DPkg::Options; } |
        tr -d "\"'" | sed -nE 's/^(--)?path-(exclude|include)[= ]+/\2 /p'
}

# copy_paths LIST [TAR_OPTION]
copy_paths() {
    tar -C "$root/" --no-recursion --verbatim-files-from ${2:+"$2"} -cf "$work/copy.tar" -T "$1" &&
        tar -C "$tree" -xpf "$work/copy.tar" && rm "$work/copy.tar"
}

# ORDER: checks the copies, because an original may change at any time.
check_copies() {
    cp "$work/checksums" "$tree/DEBIAN/md5sums" || exit
    [ -s "$work/checksums" ] || return 0
    changed=$(cd "$tree" && md5sum --check --quiet DEBIAN/md5sums 2>/dev/null) && return
    fail "/$(print_line "$changed" | sed 's/: FAILED.*//; q') was changed"
}
