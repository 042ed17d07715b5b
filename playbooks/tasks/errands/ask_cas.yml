# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The only task that is delegated to a CA. One host runs it for all that need the same of that CA.
- name: Ask the CAs
  keyops.lifecycle._run_errand:
    routine: "{{ __keyops_routine }}"
    number: "{{ __keyops_visit.number }}"
    issuer: "{{ omit if __keyops_visit.position is none else __keyops_items[__keyops_visit.position].issuer | default(keyops_issuer, true) }}"
    policy: "{{ keyops_policy | default(omit) }}"
    vault: "{{ __keyops_revocation_vault | default(omit) }}"
  delegate_to: "{{ __keyops_visit.host }}"
  loop: "{{ lookup('keyops.lifecycle._errands', __keyops_routine)[__keyops_visits | default('at_hosts')] }}"
  loop_control:
    loop_var: __keyops_visit
    label: "{{ __keyops_visit.label }}"
  # Only the task's own templates can fail. Each host then reports the missing answer, after serving its other keys.
  ignore_errors: true  # noqa: ignore-errors
