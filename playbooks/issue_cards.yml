# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Issue people's smart cards on the enrolment station: ansible-playbook -i inventory keyops.lifecycle.issue_cards
# The encryption key is generated on the station, archived and certified; the card generates the signing key (keyops_keys).
# The encryption key (keyops_exports) and both certificates are then imported into the card.
- name: Require a host to work on
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: hosts
    __keyops_required: [keyops_exports]

- name: Generate, archive and certify the keys
  ansible.builtin.import_playbook: provision.yml
  vars:
    __keyops_sets_no_result: true

- name: Import the keys into the cards
  ansible.builtin.import_playbook: deliver.yml
