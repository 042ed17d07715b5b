# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Fail for the keys that have a problem
  keyops.lifecycle._fail:
    failures: "{{ [keyops_provisioned] }}"
