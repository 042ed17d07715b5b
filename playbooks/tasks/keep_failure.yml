# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# For a rescue section before summary.yml: record the cause, and fail again, because the section would clear the failure.
- name: Record the cause for the summary
  ansible.builtin.import_tasks: record_failure.yml

# Scripts read error_class from a host's last failure, which ansible.builtin.fail cannot return.
- name: Stop the hosts that have failed
  keyops.lifecycle._fail:
    failures: "{{ [dict(__keyops_host_error, msg=__keyops_host_failure)] }}"
