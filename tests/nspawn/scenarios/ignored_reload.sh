# SPDX-License-Identifier: GPL-3.0-or-later
# shellcheck shell=bash
# A unit ignores its reload, and its item has no verify. The job finds the old certificate through the unit's control group.
# shellcheck source=tests/nspawn/jobs.sh
. ./jobs.sh
tls=/srv/proxy/tls
log=/var/log/keyops/proxy/proxy.log
old_certificate=/run/scenario/ignored.pem
server="openssl s_server -www -key $tls.key -cert $tls.pem -accept"
count_private_keys() { grep -l 'PRIVATE KEY' $tls.key* | wc -l; }

step "the proxy's listener is no descendant of its main process, and another unit has the same certificate"
if [ ! -e $tls.pem ]; then expect_next_run_to_succeed proxy; fi
cp $tls.pem $old_certificate
mkdir -p /run/systemd/system/proxy.service.d
cat >/run/systemd/system/proxy.service.d/ignore.conf <<END
[Unit]
StartLimitIntervalSec=0

[Service]
ExecStart=
ExecStart=/bin/sh -c '($server 127.0.0.1:8443 &); exec sleep infinity'
ExecReload=/bin/true
END
systemctl daemon-reload
systemctl reset-failed proxy || echo "the proxy has not run before"
systemctl restart proxy
systemd-run --quiet --unit bystander /bin/sh -c "exec $server 127.0.0.1:8444"
await "the proxy" is_served 8443 $old_certificate
await "the other unit" is_served 8444 $old_certificate
expect "the listener's parent" "$(ps -o ppid= -p "$(pgrep --full '^openssl s_server .*:8443$')" | tr -d ' ')" 1

step "the reload leaves the old certificate, so the run fails and keeps the old key"
key_id="$(openssl pkey -in $tls.key -pubout -outform DER | sha256sum | cut -d ' ' -f 1)"
sed -i "s/restart:/reload:/; s/key_ids: .*/key_ids: ['$key_id']/" /run/scenario/proxy.yml
start_run proxy
expect_end proxy 2 failed
grep -qF "proxy still serves the old certificate on 127.0.0.1 port 8443" $log || fail "the log lacks the old certificate"
! cmp -s $tls.pem $old_certificate || fail "the new certificate is not installed"
expect "the number of keys" "$(count_private_keys)" 2

step "after a restart, the run passes, although the other unit still serves the old certificate"
systemctl restart proxy
await "the new certificate" is_served 8443 $tls.pem
expect_next_run_to_succeed proxy
expect "the number of keys" "$(count_private_keys)" 1
is_served 8444 $old_certificate || fail "the other unit has lost the old certificate"
systemctl stop bystander
