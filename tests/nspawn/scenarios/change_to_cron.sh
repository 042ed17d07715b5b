# SPDX-License-Identifier: GPL-3.0-or-later
# shellcheck shell=bash
# The role stops and disables the timers of jobs that change to cron.
# shellcheck source=tests/nspawn/jobs.sh
. ./jobs.sh
list_timers() { systemctl list-units --all --plain --no-legend 'keyops-job-*.timer'; }

step "the jobs change from systemd to cron"
expect "the number of waiting timers" "$(list_timers | grep -c ' active ')" 5
ansible-playbook schedule.yml -e "keyops_schedule_with=cron rotate_before=$(date -u +%FT%TZ)" >/logs/cron.log 2>&1 ||
    fail "$(tail -n 30 /logs/cron.log)"
expect "the list of active and failed timers" "$(list_timers | sed '/ inactive /d')" ''
expect "the list of units and their links" "$(find /etc/systemd/system -name 'keyops-job-*')" ''
expect "the number of crontabs" "$(find /etc/cron.d -name 'keyops-job-*' | wc -l)" 5
