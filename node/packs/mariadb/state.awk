# Turns the answers of `read_state`, with their column names, into lines that begin with their kind.
BEGIN { FS = "\t" }

function field(name) { return $(column[name]) }

function state_of_connection() {
    if (field("Slave_IO_Running") == "Yes") return "running"
    if (field("Slave_IO_Running") == "No") return field("Last_IO_Errno") != 0 ? "failed" : "stopped"
    # The source denies the login or the host, which no further attempt changes.
    return field("Last_IO_Errno") ~ /^(1045|1129|1130|1698)$/ ? "failed" : "connecting"
}

function state_of_source(    connection) {
    if (field("Slave_SQL_Running") != "Yes" && field("Last_SQL_Errno") != 0) return "failed"
    if (field("Slave_IO_Running") == "No" && field("Last_IO_Errno") == 1236) return "failed"
    if (field("Until_Condition") != "None") return "stopped"
    connection = state_of_connection()
    if (field("Slave_SQL_Running") != "Yes") return connection ~ /running|connecting/ ? "paused" : "stopped"
    return connection == "running" && field("Seconds_Behind_Master") == "NULL" ? "connecting" : connection
}

$1 == "@@version" || ($1 == "Variable_name" && $2 == "Value") ||
    ($1 == "Server_id" && $2 == "Host") || ($1 == "Connection_name" && $2 == "Slave_SQL_State") {
    table = $1
    for (number = 1; number <= NF; number++) column[$number] = number
    next
}

table == "@@version" {
    print "version", $1
    if ($2 ~ /^(0|OFF)$/) print "writable"
    if ($3 == 1) print "binary-log"
    print "pid-file", $4
}

table == "Variable_name" && $2 == "ON" { print "semi-synchronous" }

table == "Server_id" {
    is_replica[$1] = 1
    print "replica", $2
}

# The text of an error may quote the user's data, so only its number leaves the server.
table == "Connection_name" {
    error = field("Last_SQL_Errno") != 0 ? field("Last_SQL_Errno") : field("Last_IO_Errno")
    printf "source %s %s %d %s %s:%s %s\n", state_of_source(), field("Master_Host"), field("Seconds_Behind_Master") - field("SQL_Delay"),
        error, field("Relay_Master_Log_File"), field("Exec_Master_Log_Pos"), $1
    if (field("Master_Server_Id") in is_replica) print "mutual"
}
