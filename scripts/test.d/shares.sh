# shellcheck shell=bash
# shellcheck disable=SC2154 # scripts/test sets the variables of its options.
# Deals the slow tests into shares of about equal time, of which `scripts/test --system` runs one.
#
# A test that the table lacks runs on every commit, and `each_test_on_machines_has_one_row` fails until it has a row.

SLOW_TESTS=scripts/test.d/slow-tests.txt
SHARES=(1 2 3 4 5 6 7 8)
# A quicker test is in no share, and runs on every commit.
SLOW_SECONDS=40

# A slow test's share, or what a test needs that only a full run has: `qemu` or `old-programs`.
declare -A place_of_test=()
chosen_shares=()

# Prints the place, the seconds and the name of each test that does not run on every commit.
# The longest test goes first, and each goes to the share with the least time so far.
deal_shares() {
    local cost name share shortest
    local -A seconds_of=()
    grep '^[^#]' "$SLOW_TESTS" | LC_ALL=C sort -k 1,1nr -k 2 | while read -r cost name; do
        if [[ ! $cost =~ ^[0-9]+$ ]]; then
            echo "$cost - $name"
        elif [ "$cost" -ge $SLOW_SECONDS ]; then
            shortest=${SHARES[0]}
            for share in "${SHARES[@]}"; do
                [ "${seconds_of[$share]:-0}" -ge "${seconds_of[$shortest]:-0}" ] || shortest=$share
            done
            seconds_of[$shortest]=$((${seconds_of[$shortest]:-0} + cost))
            echo "$shortest $cost $name"
        fi
    done
}

# Whether the filter names tests. One with only --skip does not.
filter_names_tests() {
    local word previous=''
    for word in "${test_filter[@]}"; do
        [[ $word = -* || $previous = --skip ]] || return 0
        previous=$word
    done
    return 1
}

choose_shares() {
    local deal place name
    if [ -n "${ROLLCALL_SHARE:-}" ] && ! is_one_of "$ROLLCALL_SHARE" "${SHARES[@]}"; then
        echo "ROLLCALL_SHARE must be one of ${SHARES[*]}, not '$ROLLCALL_SHARE'." >&2
        exit 2
    fi
    deal=$(deal_shares)
    while read -r place _ name; do
        place_of_test[$name]=$place
    done <<<"$deal"
    if [ -n "${ROLLCALL_FULL:-}" ] || filter_names_tests; then
        chosen_shares=("${SHARES[@]}")
    else
        chosen_shares=("${ROLLCALL_SHARE:-$(sample share "${SHARES[@]}")}")
    fi
}

# is_in_this_run TEST: as far as the table decides it.
is_in_this_run() {
    [ -n "${ROLLCALL_FULL:-}" ] || [ -z "${place_of_test[$1]:-}" ] || is_one_of "${place_of_test[$1]}" "${chosen_shares[@]}"
}

# lacks_old_programs TEST: it needs an earlier release, and the caller has named none.
lacks_old_programs() {
    [ "${place_of_test[$1]:-}" = old-programs ] && [ -z "${ROLLCALL_OLD_PROGRAMS:-}" ]
}

# Sorts the test names on stdin by their time in the table, the longest first. The others follow in their order.
longest_first() {
    awk 'NR == FNR { seconds[$2] = $1; next } { print seconds[$1] + 0, $1 }' "$SLOW_TESTS" - | sort -s -k 1,1nr | cut -d ' ' -f 2
}

print_shares() {
    deal_shares | sort -s -k 1,1
}

print_chosen_share() {
    [ -n "$with_system" ] && [ ${#chosen_shares[@]} = 1 ] && [[ " ${waiting_programs[*]} " =~ \ (manual|cluster)\  ]] || return 0
    echo "This run has share ${chosen_shares[0]} of ${#SHARES[@]} of the slow tests. ROLLCALL_SHARE=${chosen_shares[0]} picks it again."
}
