# shellcheck shell=bash
# The signed apt and dnf repositories of scripts/package. They are plain files, so any web server can host them.

# Prints the fingerprint of each primary key in gpg's listing on stdin.
primary_fingerprints() {
    awk -F: '$1 == "sec" || $1 == "pub" { is_primary = 1 } $1 == "fpr" && is_primary { print $10; is_primary = 0 }'
}

# signing_key [KEY]: prints the key's fingerprint. One that ends with `!` names a subkey, and stays as it is.
signing_key() {
    local found
    found=$(gpg --batch --with-colons --list-secret-keys -- ${1:+"$1"} 2>/dev/null | primary_fingerprints) || true
    if [ -z "$found" ]; then
        echo "gpg has no secret key${1:+ $1}. Make one: gpg --quick-generate-key 'Rollcall packages' rsa4096 sign never" >&2
        return 1
    elif [[ $found = *$'\n'* ]]; then
        echo "gpg has several secret keys. Name one with --key: ${found//$'\n'/ }" >&2
        return 1
    fi
    if [[ ${1:-} = *! ]]; then echo "$1"; else echo "$found"; fi
}

export_key() {
    gpg --batch --armor --export-options export-minimal --export "$1"
}

# check_key FOLDER KEY: fails unless the key signs, and the repository's machines would accept the signature.
check_key() (
    trial=$(mktemp -d)
    trap 'rm -rf "$trial"' EXIT
    gpg --batch --local-user "$2" --output "$trial/signed" --clearsign <<<trial || { echo "gpg can't sign with $2." >&2 && exit 1; }
    if [ -e "$1/rollcall.asc" ]; then cat "$1/rollcall.asc"; else export_key "$2"; fi | gpg --batch --dearmor >"$trial/keys"
    if [[ $(gpgv --status-fd 1 --keyring "$trial/keys" "$trial/signed" 2>/dev/null) != *GOODSIG* ]]; then
        echo "$1/rollcall.asc lacks the key that gpg signs with, or has it as expired, so its machines would refuse the repository." >&2
        echo "Name the earlier key with --key 'FINGERPRINT!', or delete that file and give each machine the new source." >&2
        exit 1
    fi
    gpg --batch --with-colons --show-keys "$trial/keys" | awk -F: '$1 ~ /^[ps]ub$/ && $12 ~ /s/ {
        if ($4 != 1) print "warning: key " $5 " is no RSA key, so the rpm of RHEL 8 refuses it"
        if ($7 != "") print "warning: key " $5 " expires, and each machine then needs the new source before its next patch" }' >&2
)

# replace FILE: stdin becomes the file in one step, because a web server may be reading it.
replace() {
    cat >"$1.new" && mv "$1.new" "$1"
}

# add_package FOLDER FILE: a version that machines may have installed never changes.
add_package() {
    if [ -e "$1/${2##*/}" ]; then
        echo "The repository keeps the ${2##*/} that it has. To replace it, give a higher --revision." >&2
    else
        mkdir -p "$1"
        replace "$1/${2##*/}" <"$2"
    fi
}

# sign_rpm KEY FILE
sign_rpm() {
    # Without GPG_TTY and a terminal, rpmsign warns for each file.
    GPG_TTY=${GPG_TTY:-$(tty || true)} rpmsign --addsign -D "_gpg_name $1" -D "__gpg $(command -v gpg)" -D '_gpg_digest_algo sha256' "$2" >/dev/null
}

# index_debs FOLDER KEY
index_debs() (
    cd "$1" || exit
    for listed in "${!PROCESSOR_OF[@]}"; do
        lists=dists/stable/main/binary-$listed
        mkdir -p "$lists"
        apt-ftparchive --arch "$listed" packages pool >"$lists/Packages.new"
        mv "$lists/Packages.new" "$lists/Packages"
    done
    # apt fetches each list by its hash, so a refresh during an update gets lists that fit its InRelease.
    apt-ftparchive -o APT::FTPArchive::DoByHash=true -o APT::FTPArchive::By-Hash-Keep=10 \
        -oAPT::FTPArchive::Release::{Origin=Rollcall,Label=Rollcall,Suite=stable,Codename=stable,Components=main,Acquire-By-Hash=yes} \
        -o "APT::FTPArchive::Release::Architectures=${!PROCESSOR_OF[*]}" release dists/stable |
        gpg --batch --yes --local-user "$2" --digest-algo SHA256 --output InRelease.new --clearsign
    mv InRelease.new dists/stable/InRelease
)

# index_rpms FOLDER KEY: dnf on RHEL 8 reads gzip, but not zstd.
index_rpms() {
    local new=$1/.new/repodata
    rm -rf "$1/.new"
    mkdir -p "$1/.new" "$1/repodata"
    createrepo_c --quiet --no-database --general-compress-type gz --outputdir "$1/.new" "$1"
    gpg --batch --local-user "$2" --digest-algo SHA256 --armor --detach-sign "$new/repomd.xml"
    # ORDER: the lists, and then the index that names them. The earlier lists stay, for a refresh that has begun.
    mv "$new"/*.gz "$new"/repomd.xml{,.asc} "$1/repodata"
    rm -r "$1/.new"
}

# apt_source URL KEY_FILE
apt_source() {
    printf '%s\n' "Types: deb" "URIs: $1/apt" "Suites: stable" "Components: main" "Signed-By:"
    sed 's/^$/./; s/^/ /' "$2"
}

# dnf_source URL
dnf_source() {
    printf '%s\n' "[rollcall]" "name=Rollcall" "baseurl=$1/dnf" "gpgcheck=1" "repo_gpgcheck=1" "gpgkey=$1/rollcall.asc"
}

# publish FOLDER URL KEY FILE…: adds the packages, and keeps the earlier ones.
publish() {
    local folder=$1 url=$2 key=$3 file
    mkdir -p "$folder"
    [ -e "$folder/rollcall.asc" ] || export_key "$key" | replace "$folder/rollcall.asc"
    for file in "${@:4}"; do
        if [[ $file = *.deb ]]; then add_package "$folder/apt/pool" "$file"; else add_package "$folder/dnf" "$file"; fi
    done
    if [[ ${*:4} =~ \.deb( |$) ]]; then
        index_debs "$folder/apt" "$key"
        apt_source "$url" "$folder/rollcall.asc" | replace "$folder/rollcall.sources"
    fi
    if [[ ${*:4} =~ \.rpm( |$) ]]; then
        index_rpms "$folder/dnf" "$key"
        dnf_source "$url" | replace "$folder/rollcall.repo"
    fi
}
