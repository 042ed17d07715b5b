# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Name the hosts that were not started
  keyops.lifecycle._report:
    msg: >-
      Not started, because a service on {{ __keyops_down | join(', ') }} did not come back:
      {{ ansible_play_hosts_all[ansible_play_hosts_all.index(ansible_play_batch[0]) :] | join(', ') }}.
      Correct the cause that the error names, make sure that the service runs, and run the playbook again.
  run_once: true

- name: Skip the remaining batches
  ansible.builtin.meta: end_play
