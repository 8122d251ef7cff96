# query [--refresh] [--unit PATTERN]… -- PACKAGE_PATTERN…
#
# The agent's built-in query: what apt or dnf, and systemd, know about a service. It runs no code of the service or of a
# release, and changes nothing but the package lists, with --refresh. It prints lines with tabs between the fields:
#
#   manager    apt|dnf
#   package    NAME  VERSION   each installed package that matches, in the order of the patterns
#   offered    NAME  VERSION   each version to which the manager's own rules allow an upgrade, newest first
#   available  NAME  VERSION   each other version in a repository, which may include the installed one
#   epoch      NAME  VERSION  EPOCH   with dnf, for each of these versions whose epoch is not 0
#   unit       NAME  STATE     each service that matches --unit, or else that the first package ships
#   warning    TEXT
#
# On failure it exits with 1, and the last line on stderr names the cause.
# shellcheck shell=sh
# shellcheck disable=SC2046,SC2086 # Lists have one item per line, and wildcards are not expanded.

set -uf
exec </dev/null
# The code below reads the programs' messages.
export LC_ALL=C SYSTEMD_COLORS=0
newline='
'
IFS=$newline

# BOUND: how long another program may hold the package manager's lock. A daily refresh takes less.
LOCK_SECONDS=60

fail() {
    printf '%s\n' "$1" >&2
    exit 1
}

warn() { printf 'warning\t%s\n' "$1"; }

# has_line LIST LINE
has_line() {
    case $newline$1$newline in *"$newline$2$newline"*) ;; *) false ;; esac
}

# last_line TEXT
last_line() { printf '%s\n' "${1##*"$newline"}"; }

# run_unlocked COMMAND…: keeps its output in $output. Neither manager can wait for this lock with a time limit.
run_unlocked() {
    waited=0
    while :; do
        output=$("$@" 2>&1)
        code=$? holder=''
        for line in $output; do
            case $line in *"Could not get lock"* | *"already locked"*) holder=${line#E: } ;; esac
        done
        [ $code != 0 ] && [ -n "$holder" ] || return $code
        [ $waited -lt $LOCK_SECONDS ] || fail "$manager is still locked after $LOCK_SECONDS s: $holder"
        sleep 1
        waited=$((waited + 1))
    done
}

# Each manager has four functions:
#   _refresh, _versions NAME…, _files NAME…, and _installed, which prints NAME VERSION SOURCE for each package.

apt_refresh() {
    run_unlocked apt-get -q -o APT::Update::Error-Mode=any update && return
    has_answer='' problems=''
    for line in $output; do
        case $line in
            Hit:* | Get:*) has_answer=yes ;;
            "E: Some index files"*) ;;
            "E: "*) problems=$problems$newline${line#E: } ;;
        esac
    done
    # Old lists would make the machine look up to date.
    [ -n "$has_answer" ] || fail "apt can't refresh its package lists: $(last_line "${problems:-$output}")"
    for line in $problems; do warn "apt can't refresh a repository: $line"; done
}

# A name is as apt prints it: NAME, or NAME:ARCH for a foreign architecture.
apt_installed() {
    native=$(dpkg --print-architecture) &&
        table=$(dpkg-query -W -f '${db:Status-Status} ${Package} ${Architecture} ${Version} ${source:Package}\n') || return
    while IFS=' ' read -r status name architecture rest; do
        case $status in "" | not-installed | config-files) continue ;; esac
        case $architecture in all | "$native") ;; *) name=$name:$architecture ;; esac
        printf '%s %s\n' "$name" "$rest"
    done <<EOF_TABLE
$table
EOF_TABLE
}

# apt lists each package's versions from the newest down, each with its priority and then with the places that have it.
apt_versions() {
    policy=$(apt-cache policy -- "$@") || fail "apt can't read its package lists: run apt-get update"
    for line in $policy; do
        IFS=' ' && set -- $line && IFS=$newline
        case $line in
            [!\ ]*:) name=${line%:} least='' is_newer=yes kind='' ;;
            "  Candidate: "*) candidate=$2 ;;
            " *** "*) version=$2 kind=available is_newer='' ;;
            "     "[0-9]*)
                version=$1 kind=available
                # Backports and versions that are pinned down have less than the usual 500.
                [ "$version" != "$candidate" ] || least=$(($2 < 500 ? $2 : 500))
                [ -z "$is_newer" ] || [ -z "$least" ] || [ "$2" -lt "$least" ] || kind=offered
                ;;
            *" Packages")
                [ -z "$kind" ] || printf '%s\t%s\t%s\n' "$kind" "$name" "$version"
                kind=''
                ;;
        esac
    done
}

apt_files() { dpkg-query --listfiles -- "$@"; }

run_dnf() {
    run_unlocked dnf --color=never --setopt=exit_on_lock=True --setopt='*.skip_if_unavailable=True' "$@"
}

dnf_refresh() {
    run_dnf makecache --refresh || fail "dnf can't refresh its package lists: $(last_line "$output")"
    for line in $output; do
        case $line in *"Failed to download metadata"*) warn "dnf can't refresh a repository: ${line#Error: }" ;; esac
    done
}

# A version is VERSION-RELEASE, as in the packs.
dnf_installed() {
    rpm -qa --nodigest --nosignature --qf '%{NAME} %{VERSION}-%{RELEASE} %{SOURCERPM}\n'
}

# Sorts the lines `KIND NAME EPOCH:VERSION-RELEASE` in $VERSIONS by rpm's order, and prints the result of the query.
# shellcheck disable=SC2016 # This is Lua.
RPM_ORDER='%{lua:
local function compare(a, b)
    for part = 1, 3 do
        local order = rpm.vercmp(a[part], b[part])
        if order ~= 0 then return order end
    end
    return 0
end
local found, installed, candidate = {}, {}, {}
for kind, name, epoch, version, release in os.getenv("VERSIONS"):gmatch("(%S+) (%S+) (%d*):?([^-%s]+)-(%S+)") do
    local build = { epoch, version, release, name = name }
    if kind == "found" then found[#found + 1] = build end
    local newest = kind == "installed" and installed or kind == "candidate" and candidate
    if newest and (not newest[name] or compare(build, newest[name]) > 0) then newest[name] = build end
end
table.sort(found, function(a, b) if a.name ~= b.name then return a.name < b.name end return compare(a, b) > 0 end)
for _, build in ipairs(found) do
    local name = build.name
    local is_offered = candidate[name] and compare(build, candidate[name]) <= 0 and compare(build, installed[name]) > 0
    local fields = { is_offered and "offered" or "available", name, build[2] .. "-" .. build[3] }
    print(table.concat(fields, string.char(9)) .. string.char(10))
end
}'

dnf_versions() {
    names=$*
    versions=$(rpm -q --qf 'installed %{NAME} %{EPOCHNUM}:%{VERSION}-%{RELEASE}\n' -- "$@")
    run_dnf -q --cacheonly repoquery --qf "found %{name} %{epoch}:%{version}-%{release}$newline" "$@" ||
        fail "dnf can't read its package lists: $(last_line "$output")"
    for line in $output; do
        case $line in "found "*) has_line "$versions" "$line" || versions=$versions$newline$line ;; esac
    done
    # Unlike repoquery, this obeys versionlock and the repositories' priorities. It exits with 100 if it finds upgrades.
    run_dnf -q --cacheonly check-update "$@" || [ $? = 100 ] || fail "dnf can't list upgrades: $(last_line "$output")"
    # It prints NAME.ARCH VERSION REPOSITORY, and breaks long lines.
    name='' IFS=" $newline"
    for word in ${output%%Obsoleting*}; do
        case $word in *:*) version=$word ;; *) version=0:$word ;; esac
        case $word in [0-9]*-*) ! has_line "$names" "$name" || versions="$versions${newline}candidate $name $version" ;; esac
        name=${word%.*}
    done
    IFS=$newline
    output=$(VERSIONS=$versions rpm --eval "$RPM_ORDER") || fail "rpm can't compare versions"
    for line in $output; do printf '%s\n' "$line"; done
    for line in $versions; do
        name=${line#* } version=${line##* }
        case ${line%% *}:$version in
            installed:[1-9]*:* | found:[1-9]*:*) printf 'epoch\t%s\t%s\t%s\n' "${name%% *}" "${version#*:}" "${version%%:*}" ;;
        esac
    done
}

dnf_files() { rpm -q --list -- "$@"; }

# print_packages PATTERN…: also sets $packages. The highest name of a pattern comes first, such as that of the newest of
# several PostgreSQL packages.
print_packages() {
    packages=''
    for pattern; do
        for row in $installed; do
            name=${row%% *} version=${row#* }
            # shellcheck disable=SC2254 # It is a pattern.
            case $name in $pattern) ;; *) continue ;; esac
            ! has_line "$packages" "$name" || continue
            [ -n "$packages" ] || first_package=$name first_source=${row##* }
            packages=$packages$newline$name
            printf 'package\t%s\t%s\n' "$name" "${version%% *}"
        done
    done
}

# units_in PACKAGE…: the services that they ship. A template becomes the pattern of its instances.
units_in() {
    for file in $("${manager}_files" "$@"); do
        case $file in
            */systemd/system/*/*) ;;
            */systemd/system/*@.service) file=${file##*/} && printf '%s\n' "${file%.service}*.service" ;;
            */systemd/system/*.service) printf '%s\n' "${file##*/}" ;;
        esac
    done
}

# Another package from the same source may hold the unit, as Debian's nginx-common does.
shipped_units() {
    found=$(units_in "$first_package")
    [ -n "$found" ] || found=$(units_in $(for row in $installed; do
        [ "${row##* }" != "$first_source" ] || printf '%s\n' "${row%% *}"
    done))
    printf '%s\n' "$found"
}

# print_units PATTERN…: under their real names. Leaves out units without a server, such as Debian's postgresql.service.
print_units() {
    names='' printed='' oneshot=''
    for pattern; do
        case $pattern in *.service) ;; *) pattern=$pattern.service ;; esac
        case $pattern in *@.service) pattern="${pattern%.service}*.service" ;; esac
        # `show` expands a pattern to the units in memory, which a stopped unit may have left.
        names=$names$newline$pattern
        case $pattern in *@*) ;; *[*?[]*) names=$names$newline$(unit_files "$pattern") ;; esac
    done
    output=$(systemctl show --property=Id,Type,LoadState,ActiveState -- $names 2>&1) ||
        { warn "systemd can't list the units: $(last_line "$output")" && return; }
    id='' type='' load='' state=''
    while read -r line; do
        case $line in
            Id=*) id=${line#*=} ;;
            Type=*) type=${line#*=} ;;
            LoadState=*) load=${line#*=} ;;
            ActiveState=*) state=${line#*=} ;;
            "")
                if [ "$type" = oneshot ]; then
                    oneshot=$id
                elif [ -n "$id" ] && [ "$load" != not-found ] && ! has_line "$printed" "$id"; then
                    printed=$printed$newline$id
                    printf 'unit\t%s\t%s\n' "$id" "$state"
                fi
                id='' type=''
                ;;
        esac
    done <<EOF_UNITS
$output

EOF_UNITS
    [ -n "$printed" ] || [ -z "$oneshot" ] || warn "$oneshot has Type=oneshot: name the unit that runs the server"
}

unit_files() {
    for row in $(systemctl list-unit-files --no-legend --full -- "$1" 2>/dev/null); do
        case ${row%% *} in *@.service) ;; *) printf '%s\n' "${row%% *}" ;; esac
    done
}

refresh='' units=''
while [ "${1:-}" != -- ]; do
    case $#:${1:-} in
        *:--refresh) refresh=yes ;;
        1:--unit) fail "--unit needs a pattern" ;;
        *:--unit) units=$units$newline$2 && shift ;;
        *) fail "usage: query [--refresh] [--unit PATTERN]... -- PACKAGE_PATTERN..." ;;
    esac
    shift
done
shift

if command -v apt-get >/dev/null; then
    manager=apt
elif command -v dnf >/dev/null; then
    manager=dnf
else
    fail "this machine has neither apt nor dnf"
fi
printf 'manager\t%s\n' $manager
[ -z "$refresh" ] || "${manager}_refresh"
installed=$("${manager}_installed") || fail "can't list the installed packages"
installed=$(printf '%s\n' "$installed" | sort -r)
print_packages "$@"
if [ -n "$packages" ]; then
    "${manager}_versions" $packages
    [ -n "$units" ] || units=$(shipped_units)
fi
[ -z "$units" ] || print_units $units
