# shellcheck shell=bash
# Writes a program's `--help` texts as one Markdown page.

# print_command_reference NAME COMMAND…: COMMAND runs the program NAME.
print_command_reference() {
    local name=$1 help
    shift
    # The short help of the CLI has only the everyday commands. Before 0.5.0, it has all of them, and no `help --all`.
    help=$("$@" --help)
    [[ $help != *"help --all"* ]] || help=$("$@" help --all)
    printf '# Command reference: %s\n\nThe options that all commands share stand once, in the first section.\n' "$name"
    print_help_sections "$name" "$help" "$@"
}

# print_help_sections TITLE HELP COMMAND…: prints HELP, and then that of each command that it lists.
print_help_sections() {
    local title=$1 help=$2 words word own
    shift 2
    printf '\n## %s\n\n~~~text\n%s\n~~~\n' "$title" "$help"
    words=$(awk '/^$/ { is_list = 0 } is_list && /^  [a-z]/ && $1 != "help" { print $1 } /[Cc]ommands:$/ { is_list = 1 }' <<<"$help")
    for word in $words; do
        own=$("$@" "$word" --help | awk -v RS= -v ORS='\n\n' '!/^Global options/')
        print_help_sections "$title $word" "$own" "$@" "$word"
    done
}
