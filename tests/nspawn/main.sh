# SPDX-License-Identifier: GPL-3.0-or-later
# shellcheck shell=bash
# Runs in the container (see ./run): sets it up, and runs the named scenarios or all. A failed scenario does not stop the next.
set -euo pipefail
cd "$(dirname "$0")"
export PATH="/opt/ansible/bin:$PATH" LANG=C.UTF-8

keep_logs() {
    journalctl --no-pager >/logs/journal.log
    if [ -d /var/log/keyops ]; then cp -r /var/log/keyops/. /logs; fi
}
trap keep_logs EXIT

# ignored_reload changes the unit of start_limit. change_to_cron is the last one, because it removes the timers.
if [ $# -eq 0 ]; then set -- slow_restart start_limit ignored_reload killed_playbook stop stop_under_become time_limit_under_become change_to_cron; fi

bash set_up.sh </dev/null
failed=()
for scenario; do
    echo "== $scenario (at $SECONDS s)"
    bash "scenarios/$scenario.sh" </dev/null || failed+=("$scenario")
done

if [ ${#failed[@]} -gt 0 ]; then
    echo "scenario: FAILED: ${failed[*]}"
    exit 1
fi
echo "scenario: all passed (at $SECONDS s)"
