# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# Three independent web servers, of which one always answers.
packages=nginx
client_packages=curl
adopt_options=(--package nginx --check http://localhost/)
cases='upgrade rollback restart patch drain dead'
max_gap=3
config_file=/etc/nginx/nginx.conf

set_up() { on_each "$MEMBERS" systemctl start nginx; }
write() { curl -fsS "http://$1/"; }
stay_connected() { hold_request "$1" 80 /; }
