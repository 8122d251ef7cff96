# shellcheck shell=bash
# What scripts/package needs to know of a program, whichever architecture it has.

# The libraries that every system with glibc has.
USUAL_LIBRARIES='^(libc|libm|libdl|librt|libutil|libpthread|libgcc_s|ld-linux[-_a-z0-9]*)\.so\.[0-9]$'

# architecture_of FILE
architecture_of() {
    case $(LC_ALL=C readelf --file-header "$1" | sed -n 's/ *Machine: *//p') in
        *X86-64) echo amd64 ;;
        AArch64) echo arm64 ;;
        *) echo "$1 is no program for amd64 or arm64" >&2 && return 1 ;;
    esac
}

# run_program ARCHITECTURE FILE ARGUMENT…: without the caller's environment, and in QEMU if this machine can't run it.
run_program() {
    local processor=${PROCESSOR_OF[$1]} emulator=()
    is_native "$1" || emulator=("$(command -v "qemu-$processor")" -L "/usr/$processor-linux-gnu")
    env -i "${emulator[@]}" "${@:2}"
}

# strip_program ARCHITECTURE FILE
strip_program() {
    if is_native "$1"; then strip "$2"; else "${PROCESSOR_OF[$1]}-linux-gnu-strip" "$2"; fi
}

libraries_of() {
    LC_ALL=C readelf --dynamic "$1" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p'
}

# glibc_of FILE: the oldest glibc that has all of its symbol versions.
glibc_of() {
    LC_ALL=C readelf --version-info "$1" | sed -n 's/.*Name: GLIBC_ABI_DT_RELR .*/2.36/p; s/.*Name: GLIBC_\([0-9.]*\) .*/\1/p' | sort -V | tail -n 1
}

# check_portability FILE GLIBC: fails unless it starts on a system that has only that glibc.
check_portability() {
    local needed others symbols
    needed=$(glibc_of "$1")
    if ! printf '%s\n' "$needed" "$2" | sort -VC; then
        symbols=$(readelf --wide --dyn-syms "$1" | grep -oE "[^ ]+@GLIBC_$needed\b" | sed -n 1,5p | paste -sd ' ') || true
        echo "${1##*/} needs glibc $needed, which is newer than $2: $symbols" >&2
        return 1
    fi
    others=$(libraries_of "$1" | grep -vE "$USUAL_LIBRARIES" | paste -sd ' ') || true
    [ -z "$others" ] || { echo "${1##*/} needs libraries that a machine may lack: $others" >&2 && return 1; }
}
