# SPDX-License-Identifier: GPL-3.0-or-later
# shellcheck shell=bash
# A unit with Restart=on-failure rejects its new key until it reaches its start limit, and runs again after that night's job.
# shellcheck source=tests/nspawn/jobs.sh
. ./jobs.sh
tls=/srv/proxy/tls
log=/var/log/keyops/proxy/proxy.log

step "the proxy gets its first key, and accepts only that certificate"
expect_next_run_to_succeed proxy
cp $tls.pem /run/scenario/proxy.pem
old_files="$(sha256sum $tls.{key,pem})"
key_id="$(openssl pkey -in $tls.key -pubout -outform DER | sha256sum | cut -d ' ' -f 1)"
systemctl start proxy
await "the first certificate" is_served 8443 $tls.pem

step "a reload is refused before the switch"
invocation="$(read_property proxy InvocationID)"
sed -i "s/restart:/reload:/; s/key_ids: .*/key_ids: ['$key_id']/" /run/scenario/proxy.yml
start_run proxy
expect_end proxy 2 failed
grep -qF "Move proxy from reload to restart" $log || fail "the log lacks the remedy"
expect "the key and certificate" "$(sha256sum $tls.{key,pem})" "$old_files"
expect "the proxy's invocation" "$(read_property proxy InvocationID)" "$invocation"

step "the proxy rejects the new key, and runs again with the restored one"
sed -i s/reload:/restart:/ /run/scenario/proxy.yml
start_run proxy
expect_end proxy 2 failed
journalctl --unit proxy --grep "Start request repeated too quickly" >/dev/null || fail "the proxy has not reached its start limit"
expect "the key and certificate" "$(sha256sum $tls.{key,pem})" "$old_files"
expect "the proxy's state" "$(read_property proxy ActiveState)" active
await "the old certificate" is_served 8443 /run/scenario/proxy.pem

step "the proxy accepts any certificate"
rm /run/scenario/proxy.pem
expect_next_run_to_succeed proxy
[ "$(sha256sum $tls.{key,pem})" != "$old_files" ] || fail "the key was not rotated"
await "the new certificate" is_served 8443 $tls.pem
