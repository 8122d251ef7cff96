# Runs after config.awk, which expands each line. Prints the routes that sites.sh describes.

# Returns HOST:PORT, a path, or nothing. Of a range it keeps the first port.
function plain_address(address,    is_ipv6, port) {
    is_ipv6 = address ~ /^(ipv6|tcp6)@/
    sub(/^(ipv[46]|tcp[46]?|unix)@/, "", address)
    if (address ~ /^\//) return address
    if (address ~ /@/ || !match(address, /:[0-9]+(-[0-9]+)?$/)) return ""
    port = substr(address, RSTART + 1) + 0
    address = substr(address, 1, RSTART - 1)
    if (address == "" || address == "*" || address == "0.0.0.0") address = is_ipv6 ? "::" : "*"
    return (address ~ /^[0-9A-Fa-f]*:/ ? "[" address "]" : address) ":" port
}

function read_bind(    addresses, count, number, address) {
    count = split($2, addresses, ",")
    for (number = 1; number <= count; number++) {
        address = plain_address(addresses[number])
        if (/[ \t]v4v6([ \t]|$)/) sub(/^\[::\]/, "*", address)
        if (address ~ /^[^\/]/) binds[proxy] = binds[proxy] " " (/[ \t]ssl([ \t]|$)/ ? "https " : "http ") address
    }
}

function add_name(name) {
    sub(/:[0-9]+$/, "", name)
    sub(/^\./, "*.", name)
    if (name !~ /^(\*\.)?[A-Za-z0-9_][-A-Za-z0-9_.]*$/) return
    print "name", name
    names[proxy, ++name_count[proxy]] = name
}

# BOUND: a map may be very large.
function add_names_in(file,    line, words, count) {
    while (count++ < 2000 && (getline line <file) > 0) if (split(line, words)) add_name(words[1])
    close(file)
}

# Reads the names with which a condition or a map compares the host. The expression is in this field.
function read_names(field,    file) {
    if (match($field, /,map(_str|_dom|_end)?\([^,)]+/)) {
        file = substr($field, RSTART, RLENGTH)
        return add_names_in(substr(file, index(file, "(") + 1))
    }
    if (!($1 == "acl" && field == 3) && $(field - 1) !~ /[{]$/) return
    while (++field <= NF && $field != "}") {
        if ($field == "-f") add_names_in($(++field))
        else if ($field != "-m") add_name($field)
        else if ($(++field) !~ /^(str|dom|end)$/) return
    }
}

$1 == "chroot" { chroot = $2 }
$1 ~ /^(global|peers|ring|resolvers|log-forward)$/ { proxy = "" }
$1 ~ /^(defaults|frontend|backend|listen)$/ {
    proxy = $1 " " $2
    mode[proxy] = NF > 2 && $(NF - 1) == "from" ? mode["defaults " $NF] : $1 == "defaults" ? "" : mode[last_defaults]
    proxies[++proxy_count] = proxy
}
proxy == "" { next }
$1 == "mode" { mode[proxy] = $2 }
$1 == "stats" || /use-service[ \t]+prometheus-exporter/ { has_statistics[proxy] }
$1 ~ /^(server|server-template|use_backend|default_backend)$/ { has_backend[proxy] }
$1 == "bind" && !/[ \t]accept-(proxy|netscaler-cip)/ { read_bind() }
$1 == "server" && (target = plain_address($3)) != "" {
    sub(/^\*/, "localhost", target)
    print "backend", (target ~ /^\// ? chroot : "") target
}
tolower($0) ~ /\(host\)|_sni/ {
    for (field = 2; field <= NF; field++)
        if (tolower($field) ~ /^(%\[)?((req\.)?hdr(_dom|_end)?\(host\)|ssl_fc_sni(_end)?|req[._]ssl_sni)(,|$)/) read_names(field)
}
END {
    for (position = 1; position <= proxy_count; position++) {
        proxy = proxies[position]
        if (proxy in has_statistics && !(proxy in has_backend)) continue
        count = mode[proxy] == "http" ? split(binds[proxy], listeners, " ") : 0
        for (field = 1; field < count; field += 2) {
            print "site", listeners[field], listeners[field + 1], "-", position
            for (number = 1; number <= name_count[proxy]; number++)
                print "site", listeners[field], listeners[field + 1], names[proxy, number], position
        }
    }
}
