# Reads keepalived's dump, and prints these lines:
#
#   instance NAME STATE HOLDER PREEMPTS SECONDS  HOLDER is the router that a backup follows, or `-`. SECONDS is the advert interval.
#   address NAME STATE ADDRESS DEVICE WATCHED AT WATCHED is 1 if keepalived notices the address's removal. AT is when the state began.
#   tracker NAME GOOD|BAD WORD…                  a script's command, or `pidof` and a process
#   notify WORD…                                 a notify script's command
#   override NAME                                keepalived runs a copy from override.sh

function command(    text) {
    text = substr($0, index($0, "= ") + 2)
    sub(/, uid:gid.*/, "", text)
    gsub(/[',]/, "", text)
    return text
}

/^ Router ID = .*-rollcall-[a-z]+-[0-9]+$/ { print "override", $4 }
/^(-| [^ ])/ { instance = tracker = "" }
!/^     / { in_addresses = 0 }
/^ VRRP Instance = / { instance = instances[++instance_count] = $4 }
/^ VRRP (Script|Track process) = / { tracker = $NF }
/state transition script = / { print "notify", command() }

instance != "" {
    if (/^   State = /) state[instance] = $3
    if (/^   Last transition = /) changed_at[instance] = int($4)
    if (/^   Master router = /) router[instance] = $4
    # It stays 0 until the instance accepts an advert.
    if (/^   Master priority = [1-9]/) holder[instance] = router[instance]
    if (/^   Preempt = /) preempts[instance] = $3 == "enabled"
    if (/^   Advert interval = /) seconds[instance] = $5 == "sec" ? $4 : int(($4 + 999) / 1000)
    if (/^     .* weight .* reverse/) is_reversed[$1]
    if (in_addresses) {
        for (field = 2; field < NF; field++) if ($field == "dev") device = $(field + 1)
        sub(/@.*/, "", device)
        sub(/\/.*/, "", $1)
        print "address", instance, state[instance], $1, device, ($0 !~ / no[-_]track/), changed_at[instance]
    }
    if (/^   Virtual IP/) in_addresses = 1
}
tracker != "" {
    if (/^   Command = /) words[tracker] = command()
    if (/^   Process = /) words[tracker] = "pidof " $3
    if (/^   Weight = .* reverse/) is_reversed[tracker]
    if (/^   (Status = BAD|Have quorum = false)/) fails[tracker]
}
END {
    for (number = 1; number <= instance_count; number++) {
        name = instances[number]
        print "instance", name, state[name], (name in holder ? holder[name] : "-"), preempts[name], seconds[name]
    }
    for (name in words) if (!(name in is_reversed)) print "tracker", name, (name in fails ? "BAD" : "GOOD"), words[name]
}
