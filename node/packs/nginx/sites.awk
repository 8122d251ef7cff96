# Reads the routes that sites.sh describes, and prints the fact `sites`.
#
# The agent asks only the first sites. So one site of each application comes first, then the other names, and then their
# other listeners. TLS comes before plain HTTP, which often only redirects.
$1 == "site" {
    sub(/^localhost:/, "127.0.0.1:", $3)
    routes[++route_count] = $0
    is_bound[$3]
}

# Adds the route in $0.
function add_site(    address, port, name, site, rank) {
    address = port = $3
    sub(/.*:/, "", port)
    # A listener on 127.0.0.1 itself, often for a status page, hides the others there.
    sub(/^\*/, ("127.0.0.1:" port) in is_bound ? "127.0.0.2" : "127.0.0.1", address)
    sub(/^\[::\]/, "[::1]", address)
    name = tolower($4)
    sub(/^\*/, "www", name)
    site = $2 "://" (name == "-" ? "" : name "@") address
    if (address !~ /^([0-9.]+|\[[0-9A-Fa-f:]+\]):[0-9]+$/ || site in is_added) return
    if (address ~ /^\[/ && (name, port) in has_ipv4) return
    if (address !~ /^\[/) has_ipv4[name, port]
    is_added[site]
    rank = site_count[name, $5]++ ? 4 : $5 == "" ? 3 : name_count[$5]++ ? 2 : 1
    ranked[rank, ++rank_count[rank]] = site
}

function add_sites(pattern,    number) {
    for (number = 1; number <= route_count; number++) {
        $0 = routes[number]
        if ($0 ~ pattern) add_site()
    }
}

END {
    add_sites("^site https [*0-9]")
    add_sites("^site https ")
    add_sites("^site http [*0-9]")
    add_sites("^site http ")
    # BOUND: the line goes into the log of each health check.
    for (rank = 1; rank <= 4; rank++)
        for (number = 1; number <= rank_count[rank] && total++ < 100; number++) sites = sites " " ranked[rank, number]
    if (sites != "") print "status sites=" substr(sites, 2)
}
