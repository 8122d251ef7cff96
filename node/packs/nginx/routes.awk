# Reads the nginx configuration that CONFIG_FILE names, and prints the routes that sites.sh describes.
#
# `nginx -T` is too heavy for each health check: it loads every certificate, and looks up every name.

function include(pattern,    quoted, command, file, files, count, number) {
    if (pattern !~ /^\//) pattern = config_folder pattern
    if (pattern !~ /[*?[]/) return read_file(pattern)
    if (!(pattern in matches)) {
        quoted = pattern
        gsub(/'/, "'\"'\"'", quoted)
        command = "pattern='" quoted "' IFS=; for file in $pattern; do [ ! -f \"$file\" ] || printf '%s\\n' \"$file\"; done"
        matches[pattern] = ""
        while ((command | getline file) > 0) matches[pattern] = matches[pattern] file "\n"
        close(command)
    }
    count = split(matches[pattern], files, "\n")
    for (number = 1; number < count; number++) read_file(files[number])
}

function read_file(file,    line, rest) {
    if (file in is_open) return
    is_open[file]
    while ((getline line <file) > 0) rest = read_words(rest line " ")
    close(file)
    delete is_open[file]
}

# Returns the start of a quoted word that continues on the next line.
function read_words(text,    first) {
    while (1) {
        if (lua_depth) text = after_lua(text)
        sub(/^[ \t\r]+/, "", text)
        first = substr(text, 1, 1)
        if (first == "" || first == "#") return ""
        if (first ~ /[;{}]/) {
            text = substr(text, 2)
            end_statement(first)
        } else if (first ~ /["']/) {
            if (!match(text, /^("([^"\\]|\\.)*"|'([^'\\]|\\.)*')/)) return text
            word[++word_count] = substr(text, 2, RLENGTH - 2)
            text = substr(text, RLENGTH + 1)
        } else {
            if (!match(text, /^(\$[{]|\\.|[^ \t\r;{\\])+/)) return ""
            word[++word_count] = substr(text, 1, RLENGTH)
            text = substr(text, RLENGTH + 1)
        }
    }
}

# Lua has other comments, and needs no semicolons.
function after_lua(text,    found) {
    while (lua_depth && match(text, /[{}]|--.*|"([^"\\]|\\.)*"|'([^'\\]|\\.)*'/)) {
        found = substr(text, RSTART, 1)
        lua_depth += (found == "{") - (found == "}")
        text = substr(text, RSTART + RLENGTH)
    }
    return lua_depth ? "" : text
}

# `context` is the path of the open blocks, such as /http/server/location.
function end_statement(mark,    count) {
    count = word_count
    word_count = 0
    if (mark == "}") sub(/\/[^\/]*$/, "", context)
    else if (mark == "{" && word[1] ~ /_by_lua_block$/) lua_depth = 1
    else if (mark == "{") {
        context = context "/" word[1]
        if (context == "/http/server") server++
        if (word[1] == "upstream") upstream = word[2]
    } else if (count > 1 && context !~ /\/(map|geo|types|split_clients)$/) read_directive(word[1], word[2], count)
}

function read_directive(name, value, count,    number) {
    if (name == "include") include(value)
    else if (name == "set") variable[value] = word[3]
    else if (name == "server" && context ~ /\/upstream$/) members[upstream] = members[upstream] " " value
    else if (name ~ /^(proxy|fastcgi|uwsgi|scgi|grpc)_pass$/) read_target(value)
    else if (context != "/http/server") return
    else if (name == "listen") read_listener(value, count)
    else if (name == "ssl" && value == "on") has_only_tls[server]
    else if (name == "server_name") for (number = 2; number <= count; number++) read_name(word[number])
}

function read_name(name) {
    if (name !~ /^(\*?\.)?[A-Za-z0-9_][-A-Za-z0-9_.]*$/ || name == "_") return
    sub(/^\./, "", name)
    print "name", name
    names_of[server] = names_of[server] " " name
    if (!(server in name_of) || (name_of[server] ~ /^\*/ && name !~ /^\*/)) name_of[server] = name
}

# The options of a socket hold for every server that listens there.
function read_listener(address, count,    options, number) {
    has_listen[server]
    for (number = 3; number <= count; number++) options = options " " word[number] " "
    if (address ~ /^unix:/ || options ~ / quic /) return
    if (address ~ /^[0-9]+$/) address = "*:" address
    if (address !~ /:[0-9]+$/) address = address ":80"
    sub(/^0\.0\.0\.0:/, "*:", address)
    options_of[address] = options_of[address] options
    listeners[server] = listeners[server] " " address
}

function read_target(target,    done, name, port) {
    while (match(target, /\$([A-Za-z0-9_]+|[{][A-Za-z0-9_]+[}])/)) {
        name = substr(target, RSTART, RLENGTH)
        gsub(/[{}]/, "", name)
        done = done substr(target, 1, RSTART - 1) (name in variable ? variable[name] : "$")
        target = substr(target, RSTART + RLENGTH)
    }
    target = done target
    port = target ~ /^(https|grpcs):/ ? 443 : 80
    sub(/^[a-z]+:\/\//, "", target)
    if (match(target, /^unix:[^:]*/) || match(target, /^[^\/$]+/)) target = substr(target, 1, RLENGTH)
    default_port[target] = port
    if (context ~ /^\/http\//) targets_of[server] = targets_of[server] "," target
}

function print_backend(address, port) {
    if (address !~ /\$/) print "backend", (sub(/^unix:/, "", address) || address ~ /:[0-9]+$/ ? address : address ":" port)
}

function print_sites(server, name, application,    addresses, count, number, options, scheme) {
    count = split(server in has_listen ? listeners[server] : "*:80", addresses, " ")
    for (number = 1; number <= count; number++) {
        options = options_of[addresses[number]]
        scheme = options ~ / ssl / || server in has_only_tls ? "https" : "http"
        if (options !~ / proxy_protocol /) print "site", scheme, addresses[number], name, application
    }
}

# The first name may only redirect to another. Without an application, the others are asked later.
function print_aliases(server,    names, count, number) {
    count = split(names_of[server], names, " ")
    for (number = 1; number <= count; number++) if (names[number] != name_of[server]) print_sites(server, names[number], "")
}

BEGIN {
    config_folder = ENVIRON["CONFIG_FILE"]
    sub(/[^\/]*$/, "", config_folder)
    read_file(ENVIRON["CONFIG_FILE"])
    for (number = 1; number <= server; number++) print_sites(number, number in name_of ? name_of[number] : "-", targets_of[number])
    for (number = 1; number <= server; number++) if (targets_of[number] != "") print_aliases(number)
    for (target in default_port) {
        if (!(target in members)) print_backend(target, default_port[target])
        else for (number = split(members[target], addresses, " "); number > 0; number--) print_backend(addresses[number], 80)
    }
}
