# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The one loop of all roles. It follows each step of a routine: run the errands that the step has sent, and take the next step.
# The caller sets __keyops_routine, and __keyops_items: the list whose items' issuers the errands may need.
# It sets both on a block or an import. As parameters of an include, they would override those of a role in the user's tasks.
# Even a skipped task costs a worker, so run_once spares the hosts that have nothing to do.
- name: Ask the CAs on hosts
  ansible.builtin.import_tasks: ask_cas.yml
  run_once: "{{ lookup('keyops.lifecycle._can_run_once', __keyops_routine, task='ask') }}"

- name: Continue on the hosts that have more to do
  ansible.builtin.include_tasks: "{{ lookup('keyops.lifecycle._errands', __keyops_routine).next_file }}"
  when: lookup('keyops.lifecycle._errands', __keyops_routine).continues
  run_once: "{{ lookup('keyops.lifecycle._can_run_once', __keyops_routine, task='continue') }}"
