# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
DOCUMENTATION:
  name: run_summary
  short_description: What the roles did, by key
  version_added: 0.1.0
  description:
    - Returns a line for each of up to ten keys, then the number of the others. Keys that need attention come first.
  author: keyops.lifecycle maintainers (@keyops)
  positional: hostvars, steps, check_mode
  options:
    _input:
      description: The names of the hosts.
      type: list
      elements: str
      required: true
    hostvars:
      description: The variable C(hostvars), which has the results that the roles registered.
      type: dict
      required: true
    steps:
      description: The work to report.
      type: list
      elements: str
      choices: [provision, archive, rotate, deliver, request, approve, recover, decrypt]
      required: true
    check_mode:
      description: Whether the results are predictions.
      type: bool
      default: false
EXAMPLES: |
  - name: Summarize by key
    ansible.builtin.debug:
      msg: "{{ ansible_play_hosts_all | keyops.lifecycle.run_summary(hostvars, ['provision'], ansible_check_mode) }}"
    run_once: true
RETURN:
  _value:
    description: The lines.
    type: list
    elements: str
