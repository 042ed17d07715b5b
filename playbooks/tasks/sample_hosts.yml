# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# One pass over the variables of all hosts. The later tasks evaluate those of the few hosts that differ (vars/samples.yml).
# This task also refuses an unknown extra variable and, with keyops_strict, mistakes in the inventory.
- name: Read the inventory
  keyops.lifecycle._sample_hosts:
    strict: "{{ keyops_strict | default(false, true) }}"
    refuses_mistakes: "{{ __keyops_refuses_mistakes | default(true) }}"
  register: __keyops_sampled
  run_once: true
