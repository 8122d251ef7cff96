# Compares what the running server writes to its disk with what its next start reads. Needs `read_own_state`.
# shellcheck shell=sh
# shellcheck disable=SC2034,SC2154 # config.sh and info.sh set variables, and obstacles.sh reads the results.

print_configured_settings() {
    printf '%s\n' save "$conf_save" shutdown-on-sigterm "$conf_shutdown" dir "$conf_dir" dbfilename "$conf_snapshot" \
        appendfilename "$conf_aof" appenddirname "$conf_aof_dir"
}

# Prints the configuration's files that have changed since the server's start. The uptime has whole seconds.
changed_files() (
    started_at=$(($(date +%s) - $(number uptime_in_seconds) + 1))
    # shellcheck disable=SC2317,SC2329 # read_included calls it.
    read_directives() {
        [ "$(stat -Lc %Z -- "$file")" -le "$started_at" ] || print_line "$file"
        tr -d "\r\"'" | sed -nE 's/^\s*include\s+(.*)/\1\n/Ip' | while read -r included; do read_included "$included" "$1"; done
    }
    read_included "$(print_line "$info" | sed -n 's/^config_file://p')" 0
)

has_config_command() { has_line dbfilename; }

# Sets $settings to the running server's, or fails. A server without CONFIG has those that its files had at its start.
read_running_settings() {
    settings=$info
    ! has_config_command || return 0
    run_id=$(field run_id)
    settings=$(cat "$data/started-with" 2>/dev/null)
    [ "${settings%%"$newline"*}" != "$run_id" ] || return 0
    [ -z "$(changed_files)" ] || return 1
    settings=$run_id$newline$(print_configured_settings)
    print_line "$settings" >"$data/started-with" || true
}

running() { print_line "$settings" | sed -n "/^$1\$/{n;p;q}"; }

saves_at_stop() {
    case " $(running shutdown-on-sigterm) " in
        *" nosave "*) false ;;
        *" save "*) ;;
        *) [ -n "$(running save)" ] ;;
    esac
}

# is_unchanged SETTING CONFIGURED: an older server may lack the setting.
is_unchanged() { case $(running "$1") in "" | "$2") ;; *) false ;; esac; }

reads_the_files_that_it_writes() {
    [ "$(readlink -m -- "$(running dir)")" = "$(readlink -m -- "$conf_dir")" ] || return 1
    if [ -n "$conf_appends" ]; then
        is_unchanged appendfilename "$conf_aof" && is_unchanged appenddirname "$conf_aof_dir"
    else
        is_unchanged dbfilename "$conf_snapshot"
    fi
}

has_failed_to_save() {
    if has_line aof_enabled:1 && { has_line aof_last_write_status:err || has_line aof_last_bgrewrite_status:err; }; then return 0; fi
    has_line rdb_last_bgsave_status:err && saves_at_stop
}

# describe_loss CAUSE REMEDY REMEDY_WITHOUT_CONFIG
describe_loss() {
    if has_config_command; then
        loss="$1: $2"
    elif [ -n "$conf_appends" ] && has_line aof_enabled:0; then
        # A restart by hand would ignore the snapshot.
        loss="only its file has appendonly: remove that line"
    else
        loss="$1: $3"
    fi
}

# Sets $persistence to kept, none, unknown, failing or mismatch. Except for kept, $loss has the cause and the remedy.
judge_persistence() {
    persistence=mismatch
    loss=''
    restart='stop its clients, run SAVE, and restart it by hand'
    if ! read_running_settings; then
        persistence=unknown
        describe_loss "it has no CONFIG, and its file has changed since its start" '' "$restart"
    elif has_line aof_enabled:0 && ! saves_at_stop; then
        persistence=none
        case $(running shutdown-on-sigterm) in
            *nosave*) describe_loss "shutdown-on-sigterm is nosave" "change that with CONFIG SET" "remove that from its file, $restart" ;;
            *) describe_loss "it saves nothing" "run CONFIG SET save \"3600 1\" and $keep_setting" "add \"save 3600 1\" to its file, $restart" ;;
        esac
    elif [ -n "$unreadable_file" ]; then
        loss="the hooks can't read $unreadable_file: let them, or set config_file"
    elif has_failed_to_save || [ ! -w "$(running dir)" ]; then
        persistence=failing
        loss="it can't save: see its log, repair its folder, and run BGSAVE"
    elif [ -n "$conf_appends" ] && has_line aof_enabled:0; then
        describe_loss "only its file has appendonly" "run CONFIG SET appendonly yes" ''
    elif [ -z "$conf_appends" ] && ! saves_at_stop; then
        describe_loss "its file lacks appendonly" "run CONFIG REWRITE" 'add "appendonly yes"'
        [ -z "$has_included_user" ] || loss='its file lacks appendonly: add "appendonly yes"'
    elif ! reads_the_files_that_it_writes; then
        loss="its file names other data files than it writes: correct dir and the file names"
    else
        persistence=kept
    fi
}
