# Reads the lines of config.awk and then the reply to `show servers state`. Prints the state file that STATE_FILE names.
#
# A state file overrides the configuration's ports, TLS and check addresses, and by default the address of a host name. So each
# line gets the configured port, and ends after the 20 fields that HAProxy requires.
BEGIN { print 1 }
$1 == "resolvers" { has_resolvers = 1 }
$1 == "file" && $3 == ENVIRON["STATE_FILE"] { loads_this_file[$2] }
$1 == "server" {
    # The branches of an `.if` may give one server two ports.
    if (($2, $3) in port && port[$2, $3] != $5) ambiguous[$2, $3]
    host[$2, $3] = $4
    port[$2, $3] = $5
    is_checked[$2, $3] = $6
    is_disabled[$2, $3] = $7
    has_init_addr[$2, $3] = $8
}
$1 ~ /^[0-9]+$/ && NF >= 20 && $2 in loads_this_file && ($2, $4) in port && !(($2, $4) in ambiguous) {
    # Nothing would end a state that a removed check or a removed `disabled` has caused.
    was_checked = int($14 / 2) % 2
    was_disabled = int($7 / 4) % 2
    if ((was_checked && $6 == 0 && $7 == 0 && !is_checked[$2, $4]) || (was_disabled && !is_disabled[$2, $4])) next
    # An SRV record gives both the address and the port.
    if (host[$2, $4] != $20 || $20 == "-") {
        if (!(has_resolvers || has_init_addr[$2, $4]) || host[$2, $4] != $18) $5 = "-"
        $19 = port[$2, $4]
    }
    line = $1
    for (field = 2; field <= 20; field++) line = line " " $field
    if ($19 >= 0) print line
}
