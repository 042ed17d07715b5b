# SPDX-License-Identifier: GPL-3.0-or-later
# shellcheck shell=bash
# Sets up the container as both the controller and the SSH host db. The jobs run as keyops, and log in to db as ops.
# shellcheck source=tests/nspawn/jobs.sh
. ./jobs.sh
as_keyops() { runuser --user keyops -- "$@"; }

step "$(systemctl --version | sed -n 1p) is running; creating the users and the CA"
/opt/ansible/bin/python -m compileall -q ../../plugins # the jobs' user could not keep the bytecode
install -d -m 0777 /run/scenario
for user in keyops ops; do
    useradd --create-home --password '*' "$user"
    echo "$user ALL=(ALL) NOPASSWD: ALL" >"/etc/sudoers.d/$user"
done
as_keyops ssh-keygen -q -t ed25519 -N '' -f /home/keyops/.ssh/id_ed25519
install -D -m 0644 /home/keyops/.ssh/id_ed25519.pub /home/ops/.ssh/authorized_keys
echo "db $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts
as_keyops openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj '/CN=Example CA' -days 900 \
    -keyout /home/keyops/ca.key -out /home/keyops/ca.pem -addext keyUsage=critical,keyCertSign,cRLSign 2>/logs/openssl.log

# The timers elapse every five seconds, as the role has started them. With this condition, a scenario decides which of those times count.
mkdir -p /run/systemd/system/keyops-job-.service.d
printf '[Unit]\nConditionPathExists=/run/scenario/%%N.permit\nStartLimitIntervalSec=0\n' >/run/systemd/system/keyops-job-.service.d/permit.conf
# By default, systemd may delay a timer by a minute.
mkdir -p /run/systemd/system/keyops-job-.timer.d
printf '[Timer]\nAccuracySec=100ms\n' >/run/systemd/system/keyops-job-.timer.d/accuracy.conf
cp database.service proxy.service /etc/systemd/system
cp proxy.yml /run/scenario
systemctl daemon-reload

step "provisioning the database's key over SSH"
as_keyops ansible-playbook -i inventory.yml keyops.lifecycle.provision >/logs/provision.log 2>&1 || fail "$(tail -n 30 /logs/provision.log)"

step "installing the jobs"
sleep 1 # the key is due if it is older than this time, which has whole seconds
ansible-playbook schedule.yml -e "rotate_before=$(date -u +%FT%TZ)" >/logs/schedule.log 2>&1 || fail "$(tail -n 30 /logs/schedule.log)"
