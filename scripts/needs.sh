# Installs the tools that the scripts need. Source this file; don't run it.

# as_root COMMAND…: runs it directly as root, otherwise with sudo.
as_root() {
    if [ "$(id -u)" = 0 ]; then
        "$@"
    elif command -v sudo >/dev/null; then
        sudo "$@"
    else
        echo "this needs root: $*" >&2
        return 1
    fi
}

# The Rust toolchain must already be installed.
need_rust() {
    command -v cargo >/dev/null || {
        echo "cargo is missing: install Rust with rustup first (https://rustup.rs)" >&2
        exit 1
    }
}

# Installs Debian packages without starting their services. An existing policy-rc.d is left as it is.
install_without_service() {
    local policy=/usr/sbin/policy-rc.d laid=
    if [ ! -e "$policy" ]; then
        printf '#!/bin/sh\nexit 101\n' | as_root tee "$policy" >/dev/null
        as_root chmod 755 "$policy"
        laid=yes
    fi
    as_root apt-get update -qq
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@" >/dev/null
    [ -z "$laid" ] || as_root rm -f "$policy"
}

# Redis, as binaries.
need_redis() {
    command -v redis-server >/dev/null && command -v redis-cli >/dev/null && return
    echo "installing Debian's redis-server (its service isn't started)"
    install_without_service redis-server
}

# PostgreSQL, as binaries.
need_postgres() {
    [ -n "$(find /usr/lib/postgresql -name postgres -print -quit 2>/dev/null)" ] && command -v psql >/dev/null && return
    echo "installing Debian's postgresql (its service isn't started)"
    install_without_service postgresql
}

# The servers and tools of the pack tests, besides Redis and PostgreSQL.
need_packs() {
    set -- etcd-server etcd-client python3-etcd patroni dpkg-dev openssl procps
    [ "$(dpkg-query -W -f '${db:Status-Status}\n' "$@" 2>/dev/null | grep -cx installed)" = $# ] && return
    echo "installing Debian's $* (no service is started)"
    install_without_service "$@"
}

# grpcurl, for the manual's API examples. Debian 12 has no package, so it comes from conda-forge or is built with Go, into
# target/grpcurl.
need_grpcurl() {
    command -v grpcurl >/dev/null && return
    local folder module=github.com/fullstorydev/grpcurl/cmd/grpcurl@v1.9.3
    folder=$(realpath -m "${CARGO_TARGET_DIR:-target}/grpcurl")
    if [ ! -x "$folder/bin/grpcurl" ]; then
        echo "installing grpcurl into $folder"
        if command -v micromamba >/dev/null; then
            micromamba create -q -y -p "$folder" -c conda-forge grpcurl
        elif command -v go >/dev/null; then
            GOBIN=$folder/bin go install "$module"
        else
            false
        fi || {
            echo "grpcurl is missing. Install it with one of:" >&2
            echo "  micromamba create -y -p $folder -c conda-forge grpcurl" >&2
            echo "  GOBIN=$folder/bin go install $module" >&2
            return 1
        }
    fi
    PATH=$PATH:$folder/bin
}

# cargo-deny, from conda-forge if micromamba is there, or else compiled.
need_deny() {
    command -v cargo-deny >/dev/null && return
    local folder
    folder=$(realpath -m "${CARGO_TARGET_DIR:-target}/deny")
    PATH=$PATH:$folder/bin
    [ ! -x "$folder/bin/cargo-deny" ] || return 0
    echo "installing cargo-deny into $folder"
    command -v micromamba >/dev/null && micromamba create -q -y -p "$folder" -c conda-forge cargo-deny && return
    cargo install --locked --quiet --debug --root "$folder" cargo-deny
}

# The other tools that the manual's examples use.
need_manual() {
    local tool
    command -v pgrep >/dev/null || install_without_service procps
    for tool in curl jq openssl; do
        command -v $tool >/dev/null && continue
        echo "installing Debian's $tool"
        install_without_service $tool
    done
}

# debian_mirror ARCHIVE: the address of `debian` or `debian-security` in apt's configuration, if there is one.
debian_mirror() {
    apt-get --print-uris update | sed -n "s|^'\(.*/$1/\)dists/.*|\1|p" | sed -n 1p
}

# apt-get with the package lists of Debian's trixie suite, in a folder of their own: apt_of_trixie FOLDER ARGUMENT…
apt_of_trixie() {
    local folder=$1
    shift
    apt-get -qq -o "Dir::Etc::SourceList=$folder/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$folder/lists" \
        -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= -o APT::Sandbox::User=root "$@"
}

# etcd 3.5 from Debian's trixie suite, unpacked into target/etcd and put on PATH, so that the benchmark compares with a current
# version whatever is installed. Changes nothing on the machine.
need_etcd() {
    local folder=${CARGO_TARGET_DIR:-target}/etcd mirror
    mkdir -p "$folder"
    folder=$(cd "$folder" && pwd)
    if [ ! -x "$folder/usr/bin/etcd" ]; then
        echo "unpacking etcd from Debian's trixie suite into $folder"
        mirror=$(debian_mirror debian)
        [ -n "$mirror" ] || {
            echo "no Debian mirror is configured on this machine: unpack etcd 3.5 or later into $folder/usr/bin" >&2
            return 1
        }
        echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" >"$folder/sources.list"
        mkdir -p "$folder/lists/partial"
        apt_of_trixie "$folder" update
        (cd "$folder" && apt_of_trixie "$folder" download etcd-server && dpkg-deb --extract etcd-server_*.deb .)
        rm -rf "$folder"/etcd-server_*.deb "$folder/lists"
    fi
    PATH=$folder/usr/bin:$PATH
}

# The recovery tests use strace to kill an agent at a system call.
need_strace() {
    command -v strace >/dev/null && return
    echo "installing Debian's strace"
    as_root apt-get update -qq
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends strace >/dev/null
}

# One test mounts an XFS image.
need_xfs() {
    command -v mkfs.xfs >/dev/null || install_without_service xfsprogs
}

# Test machines need ip, unshare and FUSE.
need_machines() {
    command -v ip >/dev/null && command -v unshare >/dev/null || {
        echo "installing Debian's iproute2 and util-linux"
        as_root apt-get update -qq
        as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends iproute2 util-linux >/dev/null
    }
    [ -e /dev/fuse ] || as_root mknod -m 666 /dev/fuse c 10 229
    as_root sh -c ': <>/dev/fuse' || {
        echo "this kernel has no FUSE: load its module (modprobe fuse), or allow /dev/fuse to this container" >&2
        return 1
    }
}

# need_tool PROGRAM PACKAGE
need_tool() {
    command -v "$1" >/dev/null && return
    echo "installing Debian's $2" >&2
    install_without_service "$2"
}

# What scripts/package runs.
need_packaging() {
    need_tool dpkg-shlibdeps dpkg-dev
    need_tool rpmbuild rpm
}

# What scripts/machines runs, and the Debian image that its machines boot.
need_systemd_machines() {
    need_tool ip iproute2
    need_tool systemd-nspawn systemd-container
    need_tool mmdebstrap mmdebstrap
    need_packaging
    as_root scripts/machines.d/image >/dev/null
}

# QEMU and Debian's kernel, for the test of an OOM kill.
need_emulator() {
    local kernel=/var/cache/rollcall-machines/vmlinuz folder
    need_tool qemu-system-x86_64 qemu-system-x86
    need_tool cpio cpio
    [ ! -f $kernel ] || return 0
    folder=$(mktemp -d)
    env -C "$folder" apt-get -qq -o APT::Sandbox::User=root download \
        "$(apt-cache depends linux-image-cloud-amd64 | sed -n 's/.*Depends: //p')"
    dpkg-deb --extract "$folder"/*.deb "$folder"
    as_root install -D "$folder"/boot/vmlinuz-* $kernel
    rm -r "$folder"
}

# build_programs --bins OPTION…, or --bin NAME OPTION…. Also builds one test, so that cargo selects the same features as
# for the tests and compiles the dependencies only once.
build_programs() {
    cargo build --workspace --test tidy --locked --quiet "$@"
}

# Tools for partitions, packet loss and clock jumps.
need_nemeses() {
    local package missing=
    command -v iptables >/dev/null || missing=" iptables"
    [ -n "$(find /usr/lib -name libfaketime.so.1 -print -quit)" ] || missing="$missing libfaketime"
    [ -n "$missing" ] || return 0
    echo "installing Debian's$missing"
    as_root apt-get update -qq
    for package in $missing; do
        as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$package" >/dev/null
    done
}

# The test runner. It is compiled once, unoptimised and without self-update, which takes a few minutes.
need_nextest() {
    cargo nextest --version >/dev/null 2>&1 && return
    echo "installing cargo-nextest"
    cargo install --locked --quiet --debug --no-default-features --features default-no-update cargo-nextest
}

# Components of the toolchain that a minimal one lacks.
need_components() {
    cargo fmt --version >/dev/null 2>&1 && cargo clippy --version >/dev/null 2>&1 && return
    rustup component add rustfmt clippy
}

# What scripts/bench starts.
BENCH_PROGRAMS="rollcall rollcall-coordinator rollcall-node rollcall-bench rollcall-fill"
