# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
DOCUMENTATION:
  name: unknown_names
  short_description: The names that do not exist, each with its nearest match
  version_added: 0.1.0
  description:
    - Returns text for an error message about mistyped hosts, paths or IDs.
  author: keyops.lifecycle maintainers (@keyops)
  positional: known
  options:
    _input:
      description: The names that the user gave.
      type: list
      elements: str
      required: true
    known:
      description: The names that exist.
      type: list
      elements: str
      required: true
EXAMPLES: |
  - name: Show mistyped hosts
    ansible.builtin.debug:
      msg: "{{ ['mial1'] | keyops.lifecycle.unknown_names(groups['all']) }}"
RETURN:
  _value:
    description: One item for each unknown name.
    type: list
    elements: str
