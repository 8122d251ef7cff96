# shellcheck shell=bash
# Makes the copies that the trial rolls out: `earlier` and `new`. Their hooks run inside hook.sh.

RELEASES=$SITE/shared/releases
STOP_HOOKS='ready-to-update drain pre-stop post-stop'
START_HOOKS='preflight install probe init run switch-over post-run health-check suitability undrain'
IDENT_LINE="^(\xef\xbb\xbf)?\s*[\"']?ident[\"']?\s*=\s*[\"']([^\"']*)[\"'].*"

ident_of() { LC_ALL=C sed -nE "s/$IDENT_LINE/\2/p" "$RELEASES/$1/rollcall.toml"; }

# set_ident RELEASE IDENT
set_ident() {
    [[ $2 = +([-[:alnum:]._+~/]) ]] || refuse_definition "$RELEASE_FOLDER/rollcall.toml: the ident has a character that no release may have"
    LC_ALL=C sed -i -E "s|$IDENT_LINE|ident = \"$2\"|" "$RELEASES/$1/rollcall.toml"
}

# manifest RELEASE JQ_OPTION…
manifest() {
    python3 -c 'import json, sys, tomllib; json.dump(tomllib.loads(sys.stdin.buffer.read().decode("utf-8-sig")), sys.stdout, default=str)' \
        <"$RELEASES/$1/rollcall.toml" | jq -r "${@:2}"
}

# has_hook RELEASE HOOK
has_hook() { [[ -f $RELEASES/$1/trial-hooks/$2 && -x $RELEASES/$1/trial-hooks/$2 ]]; }

# needs_a_person RELEASE HOOK: the manifest says that an interruption of the hook fails the step.
needs_a_person() { [[ " ${hooks_that_need_a_person[$1]} " = *" $2 "* ]]; }

# copy_release RELEASE FOLDER TIMESTAMP: the ident gets the timestamp if it has none.
copy_release() {
    local ident findings
    # The trial runs as root, and so do the functions of trial.bash.
    mount --bind -o ro "$2" "$2"
    cp -a "$2" "$RELEASES/$1"
    ident=$(ident_of "$1")
    [[ $ident = */*/*/* ]] || ident+=/$3
    set_ident "$1" "$ident"
    findings=$("$PROGRAMS/rollcall-node" check "$RELEASES/$1" 2>&1) ||
        refuse_definition "$2 is no valid release:"$'\n'"$(grep -v '^note: ' <<<"$findings")"
}

# wrap_hooks RELEASE: the hooks move to a folder beside theirs, so that they keep their names and their relative paths.
wrap_hooks() (
    cd "$RELEASES/$1" || exit
    mkdir -p hooks
    mv -T hooks trial-hooks
    mkdir hooks
    find trial-hooks/ -mindepth 1 -maxdepth 1 -exec ln -s ../{} hooks \;
    for hook in $STOP_HOOKS $START_HOOKS finalize uninstall; do
        has_hook "$1" "$hook" || continue
        rm "hooks/$hook"
        install /dev/stdin "hooks/$hook" <<END
#!/bin/sh
case \$0 in
    */hooks/$hook) exec /mnt/trial/hook.sh $1 $hook "\$ROLLCALL_PKG_PATH/trial-hooks/$hook" "\$@" ;;
    *) . "\$ROLLCALL_PKG_PATH/trial-hooks/$hook" ;;
esac
END
    done
    # Each start then leaves a record, and has a moment at which the service is down.
    [ -e hooks/init ] || printf '#!/bin/sh\nexec /mnt/trial/hook.sh %s init true\n' "$1" | install /dev/stdin hooks/init
)

# Sets $GROUP and $hooks_that_need_a_person, or exits with the reason why the folders can't be tried.
prepare_releases() {
    local origin name version release
    declare -gA hooks_that_need_a_person
    mkdir "$RELEASES"
    copy_release new "$RELEASE_FOLDER" "$(date -u +%Y%m%d%H%M%S)"
    IFS=/ read -r origin name version _ < <(ident_of new)
    if [ -n "$EARLIER_FOLDER" ]; then
        copy_release earlier "$EARLIER_FOLDER" 20000101000000
        [[ $(ident_of earlier) = "$origin/$name/"* ]] || refuse_definition "$EARLIER_FOLDER is no release of $origin/$name"
        [ "$(ident_of earlier)" != "$(ident_of new)" ] || refuse_definition "both folders have the same ident; leave out --from to roll from a copy"
    else
        cp -a "$RELEASES/new" "$RELEASES/earlier"
        set_ident earlier "$origin/$name/${version%%+*}-earlier/20000101000000"
    fi
    for release in new earlier; do
        wrap_hooks $release
        [ -n "${unit:-}" ] || has_hook $release run ||
            refuse_definition "$(ident_of $release) has no hooks/run; name its systemd unit in $RELEASE_FOLDER/trial.bash"
        hooks_that_need_a_person[$release]=$(manifest $release '[.hooks // {} | to_entries[] | select(.value.rerun == "fail").key] | join(" ")')
    done
    # shellcheck disable=SC2034 # The other files use it.
    GROUP=$name
}
