# inspect.sh INSTALLED_VERSION: the checks of `preflight` that ask the node. They run as the service's user.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/lib.sh"

pass_on_accepted_risks
[ "${version:-$1}" != "$1" ] || exit 0
if grep -qs 'erlang\.cookie' /var/lib/dpkg/info/rabbitmq-server.postinst && grep -qsxE '[A-Z]{20}' "$HOME/.erlang.cookie"; then
    refuse new-cookie "the package would replace this generated Erlang cookie, and so cut the node off: set another on all nodes"
fi
if [ "$(series "$version")" != "$(series "$1")" ] && service_runs; then
    ask 'io_lib:format("~w", [maps:keys(rabbit_feature_flags:list(disabled, stable))])' || not_yet "$output"
    [ "$output" = "[]" ] || fail "$version can't start with the feature flags $output disabled: run rollcall finalize $ROLLCALL_GROUP"
    [ "$(series "$version")" -lt 4000 ] || ! has_mirrored_queues ||
        refuse no-mirrors "$version ignores the policies with ha-mode, so their queues would have one copy: move to quorum queues"
fi
