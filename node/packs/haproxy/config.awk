# Reads HAProxy's configuration, and prints these lines:
#
#   socket ADDRESS                 a stats socket
#   server BACKEND NAME HOST PORT  PORT is 0 if the server has none. Three flags follow: checked, disabled, has init-addr.
#   file BACKEND PATH              where the backend loads its servers' states from
#   resolvers                      HAProxy may look names up while it runs

# Replaces $NAME, ${NAME} and ${NAME-DEFAULT}.
function expanded(text,    done, name, fallback) {
    while (match(text, /\$([A-Za-z_][A-Za-z0-9_]*|[{][^}]*[}])/)) {
        done = done substr(text, 1, RSTART - 1)
        name = substr(text, RSTART + 1, RLENGTH - 1)
        text = substr(text, RSTART + RLENGTH)
        gsub(/[{}]|\[\*\]/, "", name)
        fallback = index(name, "-") ? substr(name, index(name, "-") + 1) : ""
        sub(/-.*/, "", name)
        done = done (name in ENVIRON ? ENVIRON[name] : fallback)
    }
    return done text
}

# Whether the server's line or a default-server has an option that matches ON, and no later one matches OFF.
function has_option(on, off,    words, position) {
    for (position = split(server_defaults[section] " " $0, words); position > 0; position--) {
        if (words[position] ~ on || words[position] == off) return words[position] != off
    }
    return 0
}

function print_server(name, address,    port) {
    port = match(address, /:[-+]?[0-9]*$/) ? substr(address, RSTART + 1) + 0 : 0
    sub(/:[-+]?[0-9]*$/, "", address)
    sub(/.*@/, "", address)
    print "server", section, name, (address == "" ? "-" : address), port,
        has_option("^(check|agent-check|track)$", "no-check"), has_option("^disabled$", "enabled"), has_option("^init-addr$")
    backends[section]
}

{
    sub(/#.*/, "")
    gsub(/["'\r]/, "")
    $0 = expanded($0)
}
$1 == "setenv" || ($1 == "presetenv" && !($2 in ENVIRON)) { ENVIRON[$2] = $3 }
$1 ~ /^(global|frontend|peers|ring|resolvers)$/ { section = "" }
$1 == "resolvers" { print "resolvers" }
$1 == "defaults" {
    inherited = NF > 2 ? source["defaults " $NF] : ""
    section = last_defaults = "defaults " $2
    source[section] = inherited
    server_defaults[section] = NF > 2 ? server_defaults["defaults " $NF] : ""
}
$1 == "backend" || $1 == "listen" {
    section = $2
    parent = $3 == "from" ? "defaults " $4 : last_defaults
    source[section] = source[parent]
    server_defaults[section] = server_defaults[parent]
    own_file[section] = section
}
$1 == "stats" && $2 == "socket" { print "socket", $3 }
$1 == "server-state-base" { folder = $2 }
$1 == "server-state-file" { global_file = $2 }
$1 == "load-server-state-from-file" { source[section] = $2 }
$1 == "server-state-file-name" && NF > 1 && $2 != "use-backend-name" { own_file[section] = $2 }
$1 == "default-server" { server_defaults[section] = server_defaults[section] " " $0 }
$1 == "server" && section != "" { print_server($2, $3) }
$1 == "server-template" {
    count = split($3, range, "-")
    for (number = count == 2 ? range[1] + 0 : 1; number <= range[count] + 0; number++) print_server($2 number, $4)
}
END {
    for (backend in backends) {
        path = source[backend] == "global" ? global_file : source[backend] == "local" ? own_file[backend] : ""
        if (path != "") print "file", backend, (path ~ /^\// ? "" : folder "/") path
    }
}
