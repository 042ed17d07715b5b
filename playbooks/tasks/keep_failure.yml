# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# For a rescue section before summary.yml: record the cause, and fail again, because the section would clear the failure.
- name: Record the cause for the summary
  ansible.builtin.import_tasks: record_failure.yml

# Scripts read the cause from a host's last failure.
- name: Stop the hosts that have failed
  ansible.builtin.fail:
    msg: "{{ __keyops_host_failure }}"
