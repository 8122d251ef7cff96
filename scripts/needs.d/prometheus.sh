# shellcheck shell=bash
# Prometheus and promtool, for the tests of the alert rules, the dashboard and the alert gate.

need_prometheus() {
    if has prometheus && has promtool; then
        return
    elif has apt-get; then
        plan_tool unpack_prometheus "Prometheus"
    else
        unmet_needs+=("Put prometheus and promtool on the PATH, from your distribution's Prometheus package.")
    fi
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
