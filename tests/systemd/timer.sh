# SPDX-License-Identifier: GPL-3.0-or-later
# shellcheck shell=bash
# Runs in the emulated machine (see ./run), which is both the controller and the web server. Only the timer starts rotate.
set -euo pipefail
# shellcheck source=tests/systemd/steps.sh
. "$(dirname "$0")/steps.sh"
job=keyops-job-rotate
log=/var/log/keyops/rotate/rotate.log
tls=/etc/nginx/tls

show_logs() { journalctl --no-pager --lines 40 --unit nginx --unit "$job"; tail -n 200 "$log"; }
trap show_logs EXIT

read_metric() { sed -n "s/^keyops_job_$1{.*} //p" /var/lib/keyops/metrics/keyops_rotate.prom; }
read_serial() { openssl x509 -noout -serial "$@"; }
read_served_serial() {
    openssl s_client -connect 127.0.0.1:443 -CAfile /srv/ca/ca.pem -verify_hostname www.example.com -verify_return_error \
        </dev/null >/run/session 2>&1 && read_serial -in /run/session
}

# Lets the timer start the job once, and waits until that run has ended.
await_run() {
    local previous="$invocation"
    systemctl start "$job.timer"
    while invocation="$(read_property "$job.service" InvocationID)" && [ "$invocation" = "$previous" ]; do sleep 5; done
    systemctl stop "$job.timer"
    # Under emulation, polling with systemctl would take much of the job's CPU.
    tail --follow --sleep-interval 5 --pid "$(read_property "$job.service" ExecMainPID)" /dev/null
    while [ "$(read_property "$job.service" ActiveState)" = activating ]; do sleep 5; done
}

# expect_failed_run COUNT: the job has failed for the COUNTth time, and has lost nothing.
expect_failed_run() {
    expect "the job's result" "$(read_property "$job.service" Result)" exit-code
    expect "the job's exit status" "$(read_metric last_exit_status)" 2
    expect "the time of the job's last success" "$(read_metric last_success_timestamp_seconds)" 0
    expect "the number of alerts" "$(wc -l </run/alerts)" "$1"
    expect "nginx's state" "$(read_property nginx ActiveState)" failed
    expect "the old key and certificate" "$(sha256sum $tls/www.{key,pem})" "$old_files"
    tail -c "+$((log_size + 1))" "$log" | grep -F "$tls/www.key: the reload or restart of nginx failed" >/dev/null ||
        fail "the run's log does not name the key and the service"
    log_size="$(stat -c %s "$log")"
}

step "nginx serves a certificate that expires in 5 of 47 days"
new_key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -quiet)
mkdir -m 0700 /srv/ca $tls
openssl req -x509 "${new_key[@]}" -keyout /srv/ca/ca.key -out /srv/ca/ca.pem -subj '/CN=Example CA' \
    -days 900 -addext keyUsage=critical,keyCertSign,cRLSign
openssl req -new "${new_key[@]}" -keyout $tls/www.key -subj /CN=www.example.com -addext subjectAltName=DNS:www.example.com \
    -addext keyUsage=critical,digitalSignature -addext extendedKeyUsage=serverAuth |
    openssl x509 -req -CA /srv/ca/ca.pem -CAkey /srv/ca/ca.key -copy_extensions copy -out $tls/www.pem \
        -not_before "$(date -u -d '-42 days' +%Y%m%d%H%M%SZ)" -not_after "$(date -u -d '+5 days' +%Y%m%d%H%M%SZ)"
echo "server { listen 443 ssl; ssl_certificate $tls/www.pem; ssl_certificate_key $tls/www.key; }" >/etc/nginx/sites-enabled/tls
systemctl restart nginx
old_serial="$(read_serial -in $tls/www.pem)"
old_files="$(sha256sum $tls/www.{key,pem})"
expect "the served certificate" "$(read_served_serial)" "$old_serial"

step "a mistake in the configuration waits for the next restart"
echo 'mistake;' >/etc/nginx/conf.d/mistake.conf
invocation=''
log_size=0
systemctl enable "$job.timer"

step "first run: the restart fails, and so does the job"
await_run
expect_failed_run 1
new_serial="$(read_serial -in $tls/www.pem.next)"
[ "$new_serial" != "$old_serial" ] || fail "no new certificate was issued"

step "second run: nginx was down before it, and the job fails again"
await_run
expect_failed_run 2
expect "the successor's certificate" "$(read_serial -in $tls/www.pem.next)" "$new_serial"

step "third run: the mistake is corrected, and the job starts nginx with the certificate of the first run"
rm /etc/nginx/conf.d/mistake.conf
await_run
expect "the job's result" "$(read_property "$job.service" Result)" success
expect "the job's exit status" "$(read_metric last_exit_status)" 0
expect "the number of alerts" "$(wc -l </run/alerts)" 2
expect "nginx's state" "$(read_property nginx ActiveState)" active
expect "the served certificate" "$(read_served_serial)" "$new_serial"
openssl x509 -noout -in $tls/www.pem -checkend $((40 * 86400))
expect "the list of private keys" "$(grep -rl 'PRIVATE KEY' $tls)" $tls/www.key

trap - EXIT
step passed
