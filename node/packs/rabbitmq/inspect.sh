# inspect.sh INSTALLED_VERSION: the checks of `preflight` that ask the node. They run as the service's user.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/lib.sh"

pass_on_accepted_risks
[ "${version:-$1}" != "$1" ] || exit 0
if grep -qs 'erlang\.cookie' /var/lib/dpkg/info/rabbitmq-server.postinst && grep -qsxE '[A-Z]{20}' "$HOME/.erlang.cookie"; then
    refuse new-cookie "the package would replace this generated Erlang cookie, and so cut the node off: set another on all nodes"
fi
case $(series "$version"):$(upstream_version "$1") in
    3012:3.11.[0-9] | 3012:3.11.1[0-7]) refuse early-version "$version runs only beside 3.11.18 or later: upgrade within 3.11 first" ;;
esac
if [ "$(series "$version")" != "$(series "$1")" ] && service_runs; then
    ask 'io_lib:format("~w", [maps:keys(rabbit_feature_flags:list(disabled, stable))])' || not_yet "$output"
    [ "$output" = "[]" ] || fail "$version can't start with the feature flags $output disabled: run rollcall finalize $ROLLCALL_GROUP"
    { [ "$(series "$1")" -lt 4000 ] && [ "$(series "$version")" -ge 4000 ]; } || exit 0
    ask 'atom_to_list(rabbit_feature_flags:is_enabled(khepri_db))' || not_yet "$output"
    [ "$output" = false ] || refuse khepri "$version can't read the Khepri store of 3.13: move to a new cluster"
    ! has_mirrored_queues "$1" ||
        refuse no-mirrors "$version ignores the policies with ha-mode, so their queues would have one copy: move to quorum queues"
fi
