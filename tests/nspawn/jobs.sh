# SPDX-License-Identifier: GPL-3.0-or-later
# shellcheck shell=bash
# What the scenarios do with the jobs of schedule.yml. JOB is a job's name.
set -euo pipefail
# shellcheck source=tests/systemd/steps.sh
. ../systemd/steps.sh

# await DESCRIPTION COMMAND...: waits until the command succeeds. The limit only stops a hang.
await() {
    local description="$1" end=$((SECONDS + 300))
    shift
    until "$@"; do
        [ "$SECONDS" -lt "$end" ] || fail "waited in vain for $description"
        sleep 0.5
    done
}

read_job_property() { read_property "keyops-job-$1.service" "$2"; }
has_started_since() { [ "$(read_job_property "$1" ExecMainStartTimestampMonotonic)" != "$2" ]; }
has_ended() { [[ "$(read_job_property "$1" ActiveState)" =~ ^(inactive|failed)$ ]]; }

# start_run JOB: lets the job's timer start one run (see the condition in set_up.sh).
start_run() {
    local permit="/run/scenario/keyops-job-$1.permit" previous
    previous="$(read_job_property "$1" ExecMainStartTimestampMonotonic)"
    rm -f "/run/scenario/$1.alert"
    touch "$permit"
    await "the timer of $1" has_started_since "$1" "$previous"
    rm "$permit"
}

# A run that exits by itself leaves its SSH connection open for a minute, and the next run would use it instead of starting its own.
close_connections() {
    find /home/keyops/.ansible/cp -type s -exec ssh -q -O exit -S {} db ';'
    ! pgrep --uid keyops --full '^ssh: ' >/dev/null
}

# start_hanging_run JOB: starts a run of hang.yml, and waits until its step hangs. It hangs until the scenario ends.
start_hanging_run() {
    hanging="/run/scenario/$1.hanging"
    trap 'rm -f "$hanging"' EXIT
    await "the end of earlier SSH connections" close_connections
    touch "/run/scenario/$1.hang"
    start_run "$1"
    await "the step of $1" test -s "$hanging"
}

# expect_hanging_step_of USER: the step of start_hanging_run is still running, as that user.
expect_hanging_step_of() { expect "the user of the hanging step" "$(ps -o user= -p "$(cat "$hanging")")" "$1"; }

# expect_end JOB STATUS [REASON]: the run ends, and systemd, the metric and the failure hook agree on how.
expect_end() {
    local job="$1" status="$2" reason="${3:-}" alert=''
    await "the end of $job" has_ended "$job"
    tail -n 3 "/var/log/keyops/$job/$job.log"
    expect "the exit status" "$(read_job_property "$job" ExecMainStatus)" "$status"
    expect "the metric of the exit status" "$(sed -n 's/^keyops_job_last_exit_status{.*} //p' "/var/lib/keyops/metrics/keyops_$job.prom")" "$status"
    if [ -e "/run/scenario/$job.alert" ]; then alert="$(head -n 1 "/run/scenario/$job.alert")"; fi
    if [ "$status" -eq 0 ]; then
        expect "the alert" "$alert" ''
    else
        expect "the alert" "$alert" "$status $reason"
    fi
}

# list_processes JOB: prints the processes of the job's user in the job's unit.
list_processes() { ps -ww -U keyops -o unit:40=,pid=,args= | sed -n "/^keyops-job-$1.service /p"; }

read_serial() { openssl x509 -noout -serial -in "$1"; }

# is_served PORT CERTIFICATE
is_served() {
    openssl s_client -connect "127.0.0.1:$1" -CAfile /home/keyops/ca.pem -verify_return_error >/run/scenario/session 2>&1 &&
        [ "$(read_serial /run/scenario/session)" = "$(read_serial "$2")" ]
}

# expect_next_run_to_succeed JOB
expect_next_run_to_succeed() {
    step "the timer's next run succeeds"
    start_run "$1"
    expect_end "$1" 0
}
