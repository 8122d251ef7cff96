# Finds a user that a restart would forget. Replication does not copy users, so each server has its own.
# shellcheck shell=sh
# shellcheck disable=SC2154 # config.sh sets the variables.

# Prints the names of the users that the next start reads. $path is the ACL file, or empty.
print_saved_users() {
    { print_line "$conf_users"; [ ! -f "$path" ] || sed -nE 's/^(\xef\xbb\xbf)?\s*user\s+//p' "$path"; } | tr -d '\r' |
        sed -E "s/\\s.*//; s/^[\"'](.*)[\"']\$/\\1/"
}

# Prints the enabled users. The server logs each denial, so after one only the hooks before a stop ask again.
print_enabled_users() {
    denial_mark=$data/may-not-list-users
    [ "$hook_name" != health-check ] || [ ! -e "$denial_mark" ] || return 0
    users=$(redis "$own" "ACL LIST")
    case $users in *NOPERM\ *) touch "$denial_mark" ;; *) rm -f "$denial_mark" ;; esac 2>/dev/null
    print_line "$users" | awk '$1 == "user" && $2 != "default" && / on( |$)/ { print $2 }'
}

# Sets $lockout to a message, or fails. So does a hook that may not list the users, or can't read the configuration.
find_unsaved_user() {
    resolve "$conf_acl_file"
    if [ -n "$unreadable_file" ] || { [ -e "$path" ] && [ ! -r "$path" ]; }; then return 1; fi
    doubled_user=$([ -z "$has_included_user" ] || print_saved_users | grep -a . | sort | uniq -d | sed -n 1p | cut -c 1-40)
    lockout="its files have the user $doubled_user twice, so it would not start again: remove one line"
    [ -z "$doubled_user" ] || return 0
    enabled_users=$(print_enabled_users)
    [ -n "$enabled_users" ] || return 1
    # BOUND: the agent keeps 200 characters of the message.
    unsaved_user=$(print_line "$enabled_users" | grep -avxF -m 1 -e "$(print_saved_users)" | cut -c 1-40)
    [ -n "$unsaved_user" ] || return 1
    remedy="run CONFIG REWRITE"
    [ -z "$has_included_user" ] || remedy="add its line from ACL LIST to a file"
    [ -z "$conf_acl_file" ] || remedy="run ACL SAVE"
    lockout="no file has the user $unsaved_user, so a restart would lock it out: $remedy to keep it, or else ACL DELUSER"
}

require_saved_users() { ! find_unsaved_user || refuse unsaved-user "$lockout"; }
