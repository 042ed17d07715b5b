# SPDX-License-Identifier: GPL-3.0-or-later
# shellcheck shell=bash
# A restart that fails after the deadline of its step is rolled back.
# shellcheck source=tests/nspawn/jobs.sh
. ./jobs.sh
tls=/srv/database/tls
has_database_failed() { [ "$(read_property database ActiveState)" = failed ]; }

step "the database accepts only its first certificate"
cp $tls.pem /run/scenario/accepted.pem
old_files="$(sha256sum $tls.{key,pem})"
systemctl start database
await "the first certificate" is_served 5432 $tls.pem
: >/run/scenario/starts

step "first run: the restart misses its deadline, and no second one is started"
start_run rotate
await "the end of rotate" has_ended rotate
expect "the database's state" "$(read_property database ActiveState)" activating
expect "the number of starts" "$(wc -l </run/scenario/starts)" 1
cp /run/scenario/rotate.alert /run/scenario/first.alert
first_status="$(read_job_property rotate ExecMainStatus)"

step "second run: the restart has failed, and the old key is restored"
touch /run/scenario/give-up
await "the failure of the database" has_database_failed
start_run rotate
await "the end of rotate" has_ended rotate
expect "the database's state" "$(read_property database ActiveState)" active
expect "the key and certificate" "$(sha256sum $tls.{key,pem})" "$old_files"
await "the old certificate" is_served 5432 /run/scenario/accepted.pem

step "both runs have reported a failed key, and not an unreachable host"
expect_end rotate 2 failed
expect "the first run's exit status" "$first_status" 2
for alert in first rotate; do
    grep -qF "db $tls.key" "/run/scenario/$alert.alert" || fail "$alert.alert does not name the key"
done

step "the database accepts any certificate"
rm /run/scenario/accepted.pem
expect_next_run_to_succeed rotate
[ "$(sha256sum $tls.{key,pem})" != "$old_files" ] || fail "the key was not rotated"
await "the new certificate" is_served 5432 $tls.pem
