# SPDX-License-Identifier: GPL-3.0-or-later
# shellcheck shell=bash
# Runs in the emulated machine (see ./run). A Type=simple unit is active after its restart, and then exits on its new key.
set -euo pipefail
here="$(dirname "$0")"
# shellcheck source=tests/systemd/steps.sh
. "$here/steps.sh"
key=/srv/app/app.key
trap 'journalctl --no-pager --lines 40 --unit app' EXIT

step "app runs with its first key"
sha256sum $key >/run/accepted
systemctl start app

# Passes every call on to the real program, and records the restarts and the states that Ansible is told.
mkdir /opt/recorder
cat >/opt/recorder/systemctl <<'END'
#!/bin/bash
set -o pipefail
case "$1" in
show) /usr/bin/systemctl "$@" | tee /run/properties && sed -n 's/^ActiveState=//p' /run/properties >>/run/calls && : >/run/queried ;;
start | restart) rm -f /run/queried && echo "$1" >>/run/calls && /usr/bin/systemctl "$@" ;;
*) /usr/bin/systemctl "$@" ;;
esac
END
chmod +x /opt/recorder/systemctl

step "the rotation fails, and restores the old key"
status=0
PATH="/opt/recorder:$PATH" ansible-playbook -i "$here/late_failure.yml" keyops.lifecycle.rotate \
    -e '{"algorithm": "ec-p384", "ansible_facts": {"service_mgr": "systemd"}}' </dev/null 2>&1 | tee /run/output || status=$?

calls="$(xargs </run/calls)"
echo "scenario: states and commands: $calls"
expect "the exit status" "$status" 2
[[ "$calls" == *"restart active failed "* ]] || fail "app was not first seen active and then failed"
grep -qF "$key: app is not running. The previous key and certificate were restored. The services work with them" /run/output ||
    fail "the error does not name the key and the unit"
expect "the key in use" "$(sha256sum $key)" "$(cat /run/accepted)"
expect "app's state" "$(read_property app ActiveState)" active

trap - EXIT
step passed
