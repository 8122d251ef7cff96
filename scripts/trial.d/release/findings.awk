# Reads the witness's events in their order, and prints findings as KIND TEXT. Only those after the last `mark` count.
#
#   TIME MACHINE begin RELEASE HOOK       TIME MACHINE end RELEASE HOOK EXIT_CODE
#   TIME MACHINE present|gone             the service's process
#   TIME MACHINE isolated|reconnected     a partition
#   TIME MACHINE excused                  the next outage is the trial's own, outside the member's turn
#   TIME MACHINE hit                      a fault has taken effect
#   TIME - mark|reset                     a rollout begins, or the machines return to their saved state

function has(list, word) { return index(" " list " ", " " word " ") }

function why_down(machine) {
    if (!is_present[machine]) return "has no process"
    if (has(checked, release_of[machine]) && !has_passed[machine]) return "has not passed its health check"
    if (is_drained[machine]) return "is drained"
    return is_isolated[machine] ? "is cut off" : ""
}

function count_members_down(    names, total, i, count, list) {
    total = split(members, names)
    for (i = 1; i <= total; i++) {
        if (why_down(names[i]) == "" && excuse[names[i]] == "used") excuse[names[i]] = ""
        if (why_down(names[i]) == "" || excuse[names[i]] == "used") continue
        count++
        list = list (list == "" ? "" : ", ") names[i]
    }
    if (count > most_down) { most_down = count; most_down_list = list }
}

function is_success(hook, code) {
    return code == 0 || (hook == "install" && has(reboot_codes, code)) || (hook == "probe" && code == 1)
}

function is_not_yet(hook, code) {
    return (code == 75 && has("preflight ready-to-update drain undrain switch-over finalize", hook)) || (code == 21 && hook == "ready-to-update")
}

function describe_runs(key) { return runs[key] > 1 ? "ran " (runs[key] == 2 ? "twice" : runs[key] " times") : "ran" }

{ machine = $2; event = $3; hook = $5; key = machine " " $4 " " hook }

event == "mark" { split("", runs); split("", result); split("", started); most_down = faults = repeats = 0 }
event == "reset" { split("", is_drained); split("", excuse) }
event == "present" { is_present[machine] = 1 }
event == "gone" { is_present[machine] = has_passed[machine] = 0; if (excuse[machine] != "") excuse[machine] = "used" }
event == "isolated" || event == "reconnected" { is_isolated[machine] = event == "isolated" }
event == "excused" { excuse[machine] = "granted" }
event == "hit" { faults++ }

event == "begin" {
    # An answer of "not yet" asks for the next run.
    if (!is_not_yet(hook, result[key]) && runs[key]++ && !has("preflight ready-to-update health-check suitability", hook)) repeats++
    result[key] = "unfinished"
    if (hook == "init" || hook == "run") has_passed[machine] = 0
    if (hook == "init" || hook == "switch-over") { release_of[machine] = $4; started[machine " " $4] = 1 }
    if (hook == "drain" && drains) is_drained[machine] = 1
}

event == "end" {
    result[key] = $6
    if (hook == "undrain" && $6 == 0) is_drained[machine] = 0
    # The policy may let a warning pass.
    if (hook == "health-check" && $6 <= 1) { has_passed[machine] = 1; result[machine " " $4 " run"] = 0 }
    # A check that a signal has ended says nothing about the service.
    if (hook == "health-check" && $6 > 1 && $6 < 128) has_passed[machine] = 0
}

{ count_members_down() }

END {
    printf "columns %6d %7d %4d\n", faults, repeats, most_down
    if (most_down > budget) print "budget " most_down " members were down at once, and the budget is " budget ": " most_down_list
    for (i = split(members, names); i > 0; i--) if (why_down(names[i]) != "") print "down " names[i] " " why_down(names[i])
    for (key in started) print "started " key
    for (key in runs) {
        split(key, parts)
        hook = parts[3]
        print "runs " key " " runs[key] "."
        print "begun " parts[2] "." hook
        if (has("health-check suitability", hook)) continue
        text = "hook the hook " hook " " describe_runs(key) " on " parts[1]
        if (result[key] == "unfinished") {
            if (has_failed && runs[key] > 1) unfinished = unfinished text (hook == "run" ? ", and failed\n" : ", and never finished\n")
        } else if (!is_success(hook, result[key]) && !is_not_yet(hook, result[key])) {
            if (runs[key] == 1 && hook == "install" && parts[2] == "new" && earlier_folder == "")
                text = "hook the hook install ran twice on " parts[1] ", first for the copy with the lower version"
            print text ", and failed with exit code " result[key]
        }
    }
    printf "%s", unfinished
}
