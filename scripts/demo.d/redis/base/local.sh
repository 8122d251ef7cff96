# Makes the Redis pack's hooks report to the witness. Every hook sources this file.
. "$ROLLCALL_PKG_PATH/witness.sh"

case ${0##*/} in
    drain | pre-stop | post-stop | install | undrain) witnessed "${0##*/}" ;;
    run) tell_witness begin run $$ || exit 1 ;;
esac
