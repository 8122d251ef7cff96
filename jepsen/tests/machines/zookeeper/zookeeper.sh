# shellcheck shell=bash disable=SC1091,SC2016,SC2034
. "$ROLLCALL_PKG_PATH/common/pack.sh"
setting() { sed -nE "/:observer/d; s/^$1 *= *(\S+).*/\1/p" /etc/zookeeper/conf/zoo.cfg; }
port=$(setting clientPort) voters=$(setting 'server\.[0-9]+' | wc -l)
ask() { timeout 3 bash -c 'exec 3<>"/dev/tcp/$0/$1" && printf "$2" >&3 && head -c "$3" <&3' "$1" "$port" "$2" "$3" 2>/dev/null; }
# A member that is cut off keeps its role for a while. So ask it for a session, which is a write that needs the quorum.
serves() { [ "$(ask "$1" "\x00\x00\x00\x1c$(printf '\\x00%.0s' {1..28})" 4 | wc -c)" = 4 ]; }
