# Prints the fact `sites` for an Apache. It follows apache.sh, and runs in the folder of the nginx pack.
# shellcheck shell=sh

# Reads the dump of the virtual hosts, and prints the routes that sites.sh describes.
print_routes() {
    awk '
        # Reads the section that begins at "(FILE:LINE)". The dump lacks its scheme, and the aliases of a single host.
        function add_host(name,    place, file, number, line, words, count, position) {
            place = substr($0, index($0, "(") + 1)
            file = place
            sub(/:[0-9]+\)$/, "", file)
            sub(/.*:/, "", place)
            address_of[++host_count] = address
            names_of[host_count] = name
            while ((getline line <file) > 0) {
                if (++number <= place + 0) continue
                gsub(/["\r]/, "", line)
                count = split(tolower(line), words, " ")
                if (words[1] == "</virtualhost>") break
                if (words[1] == "sslcertificatefile" || (words[1] == "sslengine" && words[2] == "on")) has_tls[host_count]
                for (position = 2; words[1] == "serveralias" && position <= count; position++)
                    names_of[host_count] = names_of[host_count] " " words[position]
            }
            close(file)
        }

        function print_sites(listener,    port, ip, host, own_ip, own_port, names, count, position, scheme, is_served) {
            port = ip = listener
            sub(/.*:/, "", port)
            sub(/:[0-9]+$/, "", ip)
            if (ip == "0.0.0.0" || ip == "[::]") ip = "*"
            for (host = 1; host <= host_count; host++) {
                own_port = own_ip = address_of[host]
                sub(/.*:/, "", own_port)
                sub(/:[^:]*$/, "", own_ip)
                if (own_ip == "*") own_ip = ip
                if ((own_port != port && own_port != "*") || (own_ip != ip && ip != "*")) continue
                is_served = 1
                scheme = host in has_tls || port == 443 ? "https" : "http"
                count = split(names_of[host], names, " ")
                for (position = 1; position <= count; position++)
                    print "site", scheme, own_ip ":" port, names[position], host
            }
            if (!is_served) print "site", port == 443 ? "https" : "http", ip ":" port, "-"
        }

        /^[^ ]+:([0-9]+|\*) / { address = $1; if (/:[0-9]+\)$/) add_host($2) }
        $1 == "port" && $3 == "namevhost" { add_host($4) }
        END {
            listener_count = split(ENVIRON["ROLLCALL_LISTEN"], listeners, " ")
            for (listener_number = 1; listener_number <= listener_count; listener_number++) print_sites(listeners[listener_number])
        }'
}

dump_status=0
virtual_hosts=$({ print_apache; print_line -DDUMP_VHOSTS; } | run_test 2>/dev/null) || dump_status=$?
# Without a dump, each port still has its default site.
print_line "$virtual_hosts" | print_routes | awk -f "$ROLLCALL_PKG_PATH/sites.awk"
if [ "$dump_status" != 0 ]; then
    echo "Apache can't list its virtual hosts (exit code $dump_status), so only the default site of each port is checked. See apachectl -S"
    exit 1
fi
