#!/usr/bin/env bash
# The daily job: renew what is due, then check the hosts and the archive. Arguments are passed to site.yml.
set -euo pipefail
cd "$(dirname "$0")/.."

# Some runners make the checkout writable for all users. Ansible would then ignore ansible.cfg.
umask 022
chmod -R go-w .
export XDG_STATE_HOME="$PWD/.state"  # in the checkout, where the runner can cache it

ansible-galaxy collection install --force -r requirements.yml

# A failure of one playbook must not hide what the others would report.
status=0
ansible-playbook site.yml --tags keys "$@" || status=$?
ansible-playbook keyops.lifecycle.audit || status=$?
ansible-playbook keyops.lifecycle.status || status=$?
exit "$status"
