# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
keyops_schedule_jobs: []
keyops_schedule_with: auto
keyops_schedule_start: true
keyops_schedule_packages: [cron]
keyops_schedule_user: "{{ lookup('ansible.builtin.pipe', 'id -un') }}"
keyops_schedule_python: /usr/bin/python3
keyops_schedule_ansible_playbook: "{{ lookup('keyops.lifecycle.playbook_program') }}"
keyops_schedule_config_dir: /etc/keyops/schedule
keyops_schedule_library_dir: /usr/local/lib/keyops
keyops_schedule_state_dir: /var/lib/keyops/schedule
keyops_schedule_log_dir: /var/log/keyops
keyops_schedule_metrics_dir: /var/lib/keyops/metrics
keyops_schedule_cron_dir: /etc/cron.d
keyops_schedule_units_dir: /etc/systemd/system
keyops_strict: false
