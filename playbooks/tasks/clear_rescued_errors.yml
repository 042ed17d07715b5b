# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# For the end of a play whose failures a later play reports. Ansible counts a task file that cannot be loaded as a failure even if that was rescued.
# If all hosts of a batch have one, it skips the later plays and exits with 0.
# The caller names the fact that records a rescued failure. A host that was dropped without it must stay failed.
- name: Let the later plays run
  ansible.builtin.meta: clear_host_errors
  vars:
    __keyops_dropped: "{{ ansible_play_hosts_all | difference(ansible_play_hosts) }}"
  when:
    - __keyops_dropped | length > 0
    - __keyops_dropped | map('extract', hostvars) | selectattr(__keyops_failure_fact, 'undefined') | list == []
