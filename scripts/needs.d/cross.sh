# shellcheck shell=bash
# Compilers for another architecture and an older glibc than this machine's. Architectures have Debian's names.

declare -A PROCESSOR_OF=([amd64]=x86_64 [arm64]=aarch64)
# Zig compiles the C code and links against any glibc. Both come from their makers.
ZIG_REQUIREMENTS=scripts/needs.d/zig.txt

rust_target() {
    echo "${PROCESSOR_OF[$1]}-unknown-linux-gnu"
}

is_native() {
    [ "${PROCESSOR_OF[$1]}" = "$(uname -m)" ]
}

# has_rust_library ARCHITECTURE
has_rust_library() {
    [ -d "$(rustc --print target-libdir --target "$(rust_target "$1")")" ]
}

# need_cross_compilers ARCHITECTURE…
need_cross_compilers() {
    local architecture
    need_rust
    if ! cmp -s "$ZIG_REQUIREMENTS" "$TOOLS/zig/requirements.txt"; then
        python3 -c 'import ensurepip' 2>/dev/null || want_package python3-venv
        plan_tool install_zig "Zig and cargo-zigbuild"
    fi
    has rustc || return 0
    for architecture; do
        has_rust_library "$architecture" || [ -x "$TOOLS/rust-$architecture/rustc" ] ||
            plan_change "add_rust_for_$architecture" "Rust's library for $architecture with rustup, or else Debian's Rust in $TOOLS"
    done
}

install_zig() {
    install_python_tools "$TOOLS/zig" "$ZIG_REQUIREMENTS"
}

add_rust_for_amd64() {
    add_rust_for amd64
}

add_rust_for_arm64() {
    add_rust_for arm64
}

add_rust_for() {
    { has rustup && rustup target add "$(rust_target "$1")"; } || unpack_debians_rust "$1"
}

# A library works only with the compiler that has built it, so this takes both. Debian 12's security archive keeps them
# current for its browsers, and they run on later releases too.
unpack_debians_rust() {
    local folder=$TOOLS/rust-$1 libraries options
    options=(-o "Dir::Etc::SourceList=$folder/apt/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::status=/dev/null
        -o "APT::Architectures::=$1")
    rm -rf "$folder"
    mkdir -p "$folder/apt"
    printf 'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] %s %s main\n' \
        "$(debian_mirror debian)" bookworm "$(debian_mirror debian-security)" bookworm-security >"$folder/apt/sources.list"
    private_apt "$folder" "${options[@]}" update
    private_apt "$folder" "${options[@]}" install --download-only --no-install-recommends libstd-rust-web-dev "libstd-rust-web-dev:$1"
    private_apt "$folder" "${options[@]}" download rustc-web
    # The compiler uses this machine's C library.
    rm "$folder"/apt/archives/{libc6,libgcc-s1,libstdc++6}_*.deb
    extract_downloads "$folder"
    libraries=$folder/usr/lib/$(uname -m)-linux-gnu:$folder/lib/$(uname -m)-linux-gnu
    printf '#!/bin/bash\nLD_LIBRARY_PATH=%s exec %s/usr/bin/rustc --sysroot %s/usr "$@"\n' "${libraries@Q}" "${folder@Q}" "${folder@Q}" |
        install /dev/stdin "$folder/rustc"
}

# with_cross_compilers ARCHITECTURE COMMAND…: in the command, `cargo zigbuild` can build for that architecture.
with_cross_compilers() {
    local -x PATH=$TOOLS/zig/bin:$PATH CARGO_ZIGBUILD_CACHE_DIR=$TOOLS/zig/cache ZIG_GLOBAL_CACHE_DIR=$TOOLS/zig/cache
    has_rust_library "$1" || local -x RUSTC=$TOOLS/rust-$1/rustc
    "${@:2}"
}

# need_binary_tools ARCHITECTURE…: to read, strip and run programs of these architectures.
need_binary_tools() {
    local architecture processor
    for architecture; do
        ! is_native "$architecture" || continue
        processor=${PROCESSOR_OF[$architecture]}
        need_tool "$processor-linux-gnu-strip" "binutils-${processor/_/-}-linux-gnu"
        need_tool "qemu-$processor" qemu-user
        [ -e "/usr/$processor-linux-gnu/lib/libc.so.6" ] ||
            want_package "libc6-$architecture-cross"
    done
}
