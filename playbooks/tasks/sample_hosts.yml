# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# One pass over the variables of all hosts. The later tasks evaluate those of the few hosts that differ (vars/samples.yml).
# With keyops_strict, this task also refuses mistakes in the inventory.
- name: Read the inventory
  keyops.lifecycle._sample_hosts:
    strict: "{{ keyops_strict | default(false, true) }}"
    refuses_mistakes: true
  register: __keyops_sampled
  run_once: true
