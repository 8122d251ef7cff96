# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # The test library reads the variables, and hooks expand the quoted text.
# The pack generic, with the packages of apt.sh. A web server of Python is the service.
. "$TESTS/apt.sh"
PACK=generic SERVICE_USER=root

node_config() { :; }

# use KEY=VALUE…: makes the next release, and runs its hooks from now on.
use() {
    release=$((release + 1))
    pack $release "$@"
}

# serve ADDRESS PORT: a folder without a slash at its end answers with a redirect.
serve() {
    mkdir -p pages/folder
    /usr/bin/python3 -m http.server --bind "$1" --directory pages "$2" &>>server.log &
    servers[1]=$!
    eventually curl -fsSg "http://$([[ $1 = *:* ]] && echo "[$1]" || echo "$1"):$2/"
}

# Prints the variable for a hook on a machine that lacks this program.
path_without() {
    mkdir "no-$1"
    ln -s /usr/bin/* "no-$1"
    rm "no-$1/$1"
    echo "PATH=$SITE/no-$1"
}

checks_judge_the_service() {
    local no_curl
    no_curl=$(path_without curl)
    use
    says 2 "server.service does not run" 1 health-check
    serve 127.0.0.2 8080
    says 0 "server.service runs" 1 health-check

    use check_port=8080
    says 0 "port 8080 is open" 1 health-check
    use check_port=8081
    says 2 "port 8081 of localhost: Connection refused" 1 health-check
    use check_port=8080 check_host=127.0.0.3
    says 2 "port 8080 of 127.0.0.3: Connection refused" 1 health-check

    check_urls "PATH=$PATH"
    check_urls "$no_curl"
    for url in https://localhost/ "http://user:$SECRET@127.0.0.2:8080/"; do
        use "check_url=$url"
        says 1 "needs curl: install it" 1 preflight "$no_curl"
        says 3 "needs curl: install it" 1 health-check "$no_curl"
    done
    says 0 "http://127.0.0.2:8080/ answers" 1 health-check
    use check_url=ftp://localhost/
    says 1 "must start with http" 1 preflight

    use check_port=8080 'check_command=echo status primary=true; cat "$SITE_FILE"'
    says 2 "check_command exited with 1: .*missing: No such file" 1 health-check SITE_FILE=missing
    prints $'^status log_file=\nstatus primary=true\n.*check_command passes$' hook 1 health-check SITE_FILE=/dev/null

    stop 1
    serve ::1 80
    use 'check_url=http://[::1]' check_port=80
    says 0 "port 80 is open.*answers" 1 health-check
    says 0 "port 80 is open.*answers" 1 health-check "$no_curl"
    kill -STOP "${servers[1]}"
    says 2 "no answer within 4 s" 1 health-check "$no_curl"
}

# check_urls VARIABLE=VALUE
check_urls() {
    local url
    for url in http://127.0.0.2:8080 'HTTP://127.0.0.2:8080?a=%20&b[]=1#c' 127.0.0.2:8080/folder; do
        use "check_url=$url"
        says 0 answers 1 health-check "$1" http_proxy=http://127.0.0.1:9
    done
    use check_url=http://127.0.0.2:8080/missing
    says 2 "http://127.0.0.2:8080/missing: status 404" 1 health-check "$1"
    use check_url=http://localhost:8081/
    says 2 "http://localhost:8081/: .*[Cc]onnect" 1 health-check "$1"
}

# install_version N: the agent does this before the hook `install`.
install_version() {
    apt-get -qq update
    apt-get -qq --allow-downgrades -o DPkg::Options::=--force-downgrade install {server,tools}="1:$1" >/dev/null
    assert_installed "$1"
}

commands_run_around_the_installation() {
    set_up
    publish 2
    write_index
    sleep infinity &
    servers[1]=$! release=2
    local accepts="validate_command=dpkg-query -W server >>$SITE/validated; tail -n 1 $SITE/validated | grep -Ff $SITE/accepted ||"
    accepts+=" { echo line 7 is wrong; echo test failed; false; }"
    use package=server version=1:1 "$accepts"
    use package=server version=1:2 "$accepts"

    : >accepted
    says 1 "validate_command exited with 1: line 7 is wrong test failed" 1 preflight
    # A service that is down has nothing to lose, and the new version may repair it.
    says 0 "" 1 preflight ROLLCALL_PID=
    echo 1:1 >accepted
    says 0 "" 1 preflight
    says 1 "but the manifest pins server=1:3" 1 install ROLLCALL_PACKAGES=server=1:3
    install_version 2
    says 1 "after the installation of server 1:2, validate_command exited with 1" 1 install
    prints $'^status log_file=\nstatus version=1:2\nserver.service runs$' hook 1 health-check
    release=3 prints "status drift=server 1:2 is installed, but the release has 1:1" hook 1 health-check
    install_version 1
    release=3 says 0 "" 1 install
    prints '^1:1 1:1 1:2 1:1$' sh -c 'cut -f 2 validated | paste -sd " "'

    use "drain_command=echo \"it's \$(id -un)\"; exit \$(cat $SITE/code)" "undrain_command=echo back in the pool; exit \$(cat $SITE/code)"
    for code in 0:0 75:75 21:1; do
        echo "${code%:*}" >code
        says "${code#*:}" "it's root" 1 drain
        says "${code#*:}" "back in the pool" 1 undrain
    done
    use "drain_command=echo 'unfinished"
    says 1 "drain_command is not a shell command" 1 preflight
    use "drain_command=lbctl out"
    says 1 "drain_command runs lbctl, which this machine does not have" 1 preflight
    exits 2 "version needs the setting package" pack 99 version=1:2
    use
    echo version=1:2 >"depot/$(ident $release)/local.sh"
    says 1 "version needs the setting package" 1 preflight
    release=3 says 1 'needs driver = "systemd"' 1 preflight ROLLCALL_UNIT=
}

configuration_reaches_no_command() {
    local keys key name variables=(ROLLCALL_CONFIG=/dev/null) record="env | grep -e ^ROLLCALL_CONFIG -e ^ROLLCALL_NODE >>$SITE/seen"
    keys=$(rollcall pack generic -o json | jq -er '.settings[].key')
    for key in $keys other; do
        variables+=("ROLLCALL_CONFIG_${key^^}=touch $SITE/ran")
    done
    sleep infinity &
    servers[1]=$!
    use
    use {check,validate,drain,undrain}_command="$record"
    for release in 2 3; do
        for name in preflight drain install health-check undrain; do
            says 0 "" 1 $name "${variables[@]}"
        done
    done
    [ ! -e ran ] || die "the configuration has set a command"
    prints '^ *5 ROLLCALL_NODE=node-1$' uniq -c seen
}
