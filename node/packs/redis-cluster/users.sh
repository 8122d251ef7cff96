# Finds a user that a restart would forget. Replication does not copy users, so each server has its own.
# shellcheck shell=sh
# shellcheck disable=SC2154 # config.sh sets the variables.

# Prints the names of the users that the next start reads. $path is the ACL file, or empty.
print_saved_users() {
    { print_line "$conf_users"; [ ! -f "$path" ] || sed -nE 's/^(\xef\xbb\xbf)?\s*user\s+//p' "$path"; } | tr -d '\r' |
        sed -E "s/\\s.*//; s/^[\"'](.*)[\"']\$/\\1/"
}

# Sets $lockout to a message, or fails. So does a hook that may not list the users, or can't read the configuration.
find_unsaved_user() {
    resolve "$conf_acl_file"
    if [ -n "$unreadable_file" ] || { [ -e "$path" ] && [ ! -r "$path" ]; }; then return 1; fi
    enabled_users=$(redis "$own" "ACL LIST" | awk '$1 == "user" && $2 != "default" && / on( |$)/ { print $2 }')
    [ -n "$enabled_users" ] || return 1
    # BOUND: the agent keeps 200 characters of the message.
    unsaved_user=$(print_line "$enabled_users" | grep -avxF -m 1 -e "$(print_saved_users)" | cut -c 1-40)
    [ -n "$unsaved_user" ] || return 1
    if [ -n "$conf_acl_file" ]; then remedy="ACL SAVE"; else remedy="CONFIG REWRITE"; fi
    lockout="no file has the user $unsaved_user, so a restart would lock it out: run $remedy to keep it, or else ACL DELUSER"
}

require_saved_users() { ! find_unsaved_user || refuse unsaved-user "$lockout"; }
