# shellcheck shell=bash
# Prometheus and promtool, for the test of the alert rules and the dashboard, and Alertmanager for the tests of silences.

need_prometheus() {
    if has prometheus && has promtool; then
        return
    elif has apt-get; then
        plan_tool unpack_prometheus "Prometheus"
    else
        unmet_needs+=("Put prometheus and promtool on the PATH, from your distribution's Prometheus package.")
    fi
}

need_alertmanager() {
    if has prometheus-alertmanager; then
        return
    elif has apt-get; then
        plan_tool unpack_alertmanager "Alertmanager"
    else
        unmet_needs+=("Put Alertmanager on the PATH as prometheus-alertmanager.")
    fi
}

unpack_alertmanager() {
    local folder=$TOOLS/alertmanager
    private_apt "$folder" update
    private_apt "$folder" download prometheus-alertmanager
    extract_downloads "$folder"
    link_tool "$folder/usr/bin/prometheus-alertmanager"
}

# Leaves out the dependencies, which only the web pages and the service need.
unpack_prometheus() {
    local folder=$TOOLS/prometheus packages=(prometheus)
    private_apt "$folder" update
    # Later versions of Debian have promtool in a package of its own.
    ! private_apt "$folder" --print-uris download promtool &>/dev/null || packages+=(promtool)
    private_apt "$folder" download "${packages[@]}"
    extract_downloads "$folder"
    link_tool "$folder/usr/bin/prometheus"
    link_tool "$folder/usr/bin/promtool"
}
