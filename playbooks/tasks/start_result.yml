# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Start the job's result
  keyops.lifecycle.inventory_check:
  vars:
    __keyops_result_step: start
  run_once: true
