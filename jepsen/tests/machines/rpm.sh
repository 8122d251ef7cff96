# shellcheck shell=bash
# Checks the .rpm packages with Debian's rpm in an empty root. Their scripts can't run there.
empty=$SITE/empty
names="rollcall rollcall-coordinator rollcall-node"

rpm() {
    command rpm --root "$empty" --dbpath /db "$@"
}

build_packages rpm 1
mkdir "$empty"
rpm --initdb

echo "== dependencies"
for needed in libc.so.6 /bin/sh /usr/sbin/useradd systemd; do
    expect "*$needed* is needed by rollcall-coordinator*" rpm --install --test "$SITE"/shared/1/rollcall-coordinator-*.rpm
done
rpm --install --nodeps --noscripts "$SITE"/shared/1/*.rpm
# shellcheck disable=SC2016 # eval expands it.
expect '' eval 'rpm -q --requires $names |
    grep -vE "^(rpmlib\(|rtld\(|ld-linux|lib(c|m|gcc_s)\.so|/bin/sh$|coreutils$|systemd$|/usr/sbin/(user|group)add$)"'

echo "== contents and scripts"
for name in $names; do
    expect "$name $(rpm -q --qf '%{VERSION}' "$name") (feature level *)" "$empty/usr/bin/$name" --version
    ls "$empty"/usr/share/{bash-completion/completions/"$name",zsh/site-functions/_"$name"}
    expect "*/$name.[18].gz*" rpm -qd "$name"
    # shellcheck disable=SC2016 # eval expands it.
    expect '' eval 'rpm -ql $name | grep -v rollcall'
    # shellcheck disable=SC2016 # eval expands it.
    expect root:root eval 'rpm -q --qf "[%{FILEUSERNAME}:%{FILEGROUPNAME}\n]" $name | sort -u'
    for script in PREIN:pre POSTIN:post PREUN:preun POSTUN:postun; do
        text=$(rpm -q --qf "%{${script%:*}}" "$name")
        sh -nc "$text"
        [[ $text = *"name=$name"$'\n'*"$(<"$REPOSITORY/scripts/package.d/rpm/${script#*:}")" ]]
    done
done
ls "$empty"/usr/lib/systemd/system/rollcall-{coordinator.service,node.service,node.service.d/10-keep-services.conf}
ls "$empty"/usr/share/rollcall{-coordinator/coordinator.toml,-node/node.toml,/packs/redis-cluster}
ls "$empty"/usr/share/rollcall-coordinator/monitoring/{alerts.yml,grafana.json}

echo "== removal"
# shellcheck disable=SC2086 # A list.
rpm --erase --nodeps --noscripts $names
expect '' find "$empty" -name '*rollcall*'
