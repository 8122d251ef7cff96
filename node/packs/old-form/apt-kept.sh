# The packages that a group keeps, in a folder that `apt-get clean` leaves alone:
#
#   NAME_VERSION_ARCH.deb   a package, under apt's name for it; the hooks of version 0.2 use these files too
#   NAME_VERSION.with       the other changes that installing this pin needs, as NAME=VERSION, or NAME- for a removal
#   NAME_VERSION.back       what was installed before this pin
# shellcheck shell=sh

eval "$(apt-config shell apt_cache Dir::Cache/d apt_archives Dir::Cache::Archives/d native APT::Architecture)"
all_archives=${apt_cache?}rollcall
archives=$all_archives/$ROLLCALL_GROUP
mkdir -p "$archives/partial" || fail "can't create $archives"

# file_stem PIN: NAME_VERSION, as in apt's file names.
file_stem() {
    set -- "${1%%=*}" "${1#*=}"
    case $2 in *:*) echo "${1%:*}_${2%%:*}%3a${2#*:}" ;; *) echo "${1%:*}_$2" ;; esac
}

# find_file PIN FOLDER…
find_file() (
    stem=$(file_stem "$1") name=${1%%=*}
    case $name in *:*) architecture=${name#*:} ;; *) architecture=${native?} ;; esac
    shift
    for folder; do
        for file in "${folder%/}/${stem}_$architecture.deb" "${folder%/}/${stem}_all.deb"; do
            [ ! -f "$file" ] || { echo "$file" && exit; }
        done
    done
    false
)

downloaded_file() { find_file "$1" "$archives"; }
is_kept() { downloaded_file "$1" >/dev/null; }
is_intact() { dpkg-deb --fsys-tarfile "$1" >/dev/null 2>&1; }

# record_of PIN KIND: the path of its file `with` or `back`.
record_of() { echo "$archives/$(file_stem "$1").$2"; }

read_record() {
    set -- "$(record_of "$1" "$2")"
    [ ! -f "$1" ] || cat "$1"
}

drop_damaged_files() {
    for file in "$archives"/*.deb; do
        is_intact "$file" || rm -f "$file"
    done
}

# keep_copy FILE: keeps its mode, because a rebuilt package may be private.
keep_copy() {
    is_intact "$1" && cp -L --preserve=mode "$1" "$archives/partial/kept" && sync "$archives/partial/kept" &&
        mv "$archives/partial/kept" "$archives/${1##*/}"
}

# keep_download PIN: also copies from a `file:` repository, whose packages apt otherwise installs from where they are.
keep_download() (
    is_kept "$1" && exit
    cd "$archives/partial" && rm -f ./*.deb || exit
    trap 'rm -f ./*.deb' EXIT
    apt-get -qq download "$1" </dev/null >/dev/null 2>&1 && keep_copy "$(find_file "$1" "$PWD")"
)

# keep_installed PIN: fails with the cause as its output.
keep_installed() (
    is_kept "$1" && exit
    file=$(find_file "$1" "$all_archives"/* "${apt_archives?}") && keep_copy "$file" && exit
    keep_download "$1" && exit
    name=$(dpkg_name "${1%%=*}")
    cause=$(rebuild_package "${1%%=*}" "$archives/$(file_stem "$1")_${name#*:}.deb") && exit
    echo "apt can't download $1, and it can't be rebuilt: $(print_line "$cause" | tail -n 1)"
    false
)

# borrow PIN…: takes from other groups on this machine what this one lacks. They may have replaced a shared package.
borrow() (
    for pin; do
        is_kept "$pin" || ! file=$(find_file "$pin" "$all_archives"/*) || keep_copy "$file"
        borrow_record "$pin" with || continue
        with_words "$(read_record "$pin" with | grep '=')" borrow
    done
)

# borrow_record PIN KIND: succeeds only if it has copied one.
borrow_record() (
    own_record=$(record_of "$1" "$2")
    for record in "$all_archives"/*/"${own_record##*/}"; do
        [ -f "$own_record" ] || [ ! -f "$record" ] || { write_file "$own_record" <"$record"; exit; }
    done
    false
)

# borrow_way_back PIN…: for pins that another group has installed already.
borrow_way_back() {
    for wanted; do
        borrow_record "$wanted" back || continue
        with_words "$(read_record "$wanted" back)" borrow
        drop_unneeded_files "" "$@"
    done
}

# drop_unneeded_files PREVIOUS PIN…: keeps what is installed, what was before these pins, and the pins in PREVIOUS.
drop_unneeded_files() (
    needed=$1
    shift
    for pin; do
        needed="$needed $(read_record "$pin" back)"
    done
    for file in "$archives"/*.deb "$archives"/*.with "$archives"/*.back; do
        stem=${file##*/} && stem=${stem%.*}
        case $file in *.deb) stem=${stem%_*} ;; esac
        pin=$(echo "$stem" | sed 's/_/=/; s/%3a/:/')
        with_words "$needed" print_lines | sed 's/:[^=]*=/=/' | grep -qxF -- "$pin" || are_installed "$pin" || rm -f "$file"
    done
)
