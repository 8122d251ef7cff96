# Reads commands and shell scripts, and prints `start`, `stop` or `check` before each word that may name a unit.
# It knows plain assignments, and runs nothing.
{
    sub(/(^|[ \t])#.*/, "")
    gsub(/["'{}]/, "")
    gsub(/[;|&()`]/, " ; ")
    verb = names = is_about_units = ""
    for (field = 1; field <= NF + 1; field++) {
        word = $field
        if (match(word, /^[A-Za-z_][A-Za-z0-9_]*=/)) values["$" substr(word, 1, RLENGTH - 1)] = substr(word, RLENGTH + 1)
        if (word in values) word = values[word]
        if (word ~ /^\/etc\/init\.d\//) is_about_units = 1
        sub(/.*\//, "", word)
        if (word == ";" || field > NF) {
            for (count = split(names, list); count > 0; count--) print (verb == "" ? "check" : verb), list[count]
            verb = names = is_about_units = ""
        } else if (word ~ /^(systemctl|service|invoke-rc\.d|killall|pidof|pgrep|pkill|ps)$/) is_about_units = 1
        else if (word ~ /^(start|restart|reload-or-restart)$/) verb = "start"
        else if (word == "stop") verb = "stop"
        else if (is_about_units && word ~ /^[A-Za-z][A-Za-z0-9_.-]*(@[A-Za-z0-9_.-]+)?$/) names = names " " word
    }
}
