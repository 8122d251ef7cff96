# shellcheck shell=sh
# Makes the Redis pack's hooks report to the witness. Every hook sources this file.
# shellcheck source=scripts/demo.d/witness/witness.sh
. "$ROLLCALL_PKG_PATH/witness.sh"

case ${0##*/} in
    drain | pre-stop | post-stop | install | undrain) witnessed "${0##*/}" ;;
    run) tell_witness begin run $$ || exit 1 ;;
esac
