# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Record the failure for the next step
  keyops.lifecycle._record_errand_failure:
    routine: "{{ __keyops_routine }}"
    number: "{{ lookup('keyops.lifecycle._errands', __keyops_routine).own[__keyops_errand.index].number }}"
    hidden: "{{ ansible_failed_task.no_log | default(false) }}"
