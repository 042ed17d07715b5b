# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Strategies without lockstep ignore run_once; there each host reports its own keys.
- name: Summarize by key
  ansible.builtin.debug:
    msg: >-
      {{ __keyops_summary_start | default([]) +
         (ansible_play_hosts_all
          if __keyops_in_lockstep | default(lookup('ansible.builtin.config', 'DEFAULT_STRATEGY') is not search('free|host_pinned'))
          else [inventory_hostname])
         | keyops.lifecycle.run_summary(hostvars, __keyops_summarized, ansible_check_mode, explain=true) }}
  run_once: true
