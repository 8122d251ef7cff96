# shellcheck shell=bash
# shellcheck disable=SC2016 # The hooks expand the quoted text.
# A pack in a user's folder, as a case for `run_cases` on m1 and m2. m1 is the workstation.
# shellcheck source=/dev/null
. patches.sh

# write_pack WORD: its drain leaves that word, the setting `note` and the pinned version.
write_pack() {
    rollcall pack new mine
    on m1 sh -c 'cat >>mine/settings.sh' <<<"# A word for the test"$'\n'"note='plain'"
    on m1 sh -c 'cat >mine/hooks/drain' <<END
#!/bin/sh
. "\$ROLLCALL_PKG_PATH/common/pack.sh"
echo $1 \$note \$version >>/mnt/mine.\$ROLLCALL_NODE
END
}

own_pack_works_like_a_built_in_one() {
    daemon mine 1
    install_shipped "$MEMBERS" mine
    on_each "$MEMBERS" systemctl --quiet enable --now mine
    write_pack first
    answers 1 "does not listen on port 9" adopt mine --nodes m1,m2 --pack ./mine --set port=9 --set note=set --yes
    answers 0 "m2 mine.service 1 healthy" adopt mine --pack ./mine --set port= --yes
    hurry mine
    on m1 rm -r mine

    daemon mine 2
    answers 0 succeeded upgrade mine --yes
    expect_running m2 mine 2
    expect_hooks mine m2 "first set 1"

    write_pack second
    answers 0 'pack: "./mine * → "./mine *succeeded' upgrade mine --pack ./mine --yes
    answers 0 "up to date" upgrade mine --pack ./mine --yes
    on m1 rm -r mine
    answers 0 "./mine *note = set" group get mine
    daemon mine 3
    answers 0 succeeded upgrade mine --set note=changed --yes
    rollcall rollout undo mine
    finishes mine
    expect_running m2 mine 2
    expect_hooks mine m2 "first set 1 first set 2 second set 2 second changed 3"
}
