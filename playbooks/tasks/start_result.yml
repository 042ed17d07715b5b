# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# This is a task of its own, because Ansible ignores the statistics of a task that fails.
- name: Start the job's result
  keyops.lifecycle._start_result:
    result_of: "{{ __keyops_result_of }}"
    is_part: "{{ __keyops_sets_no_result | default(false) }}"
  run_once: true
