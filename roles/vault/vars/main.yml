# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# As for a module's option, a list may be written as one string.
__keyops_vault_duties: "{{ [keyops_vault_duties] | flatten | join(',') | split(',') | map('trim') | select | list }}"
__keyops_vault_removed_agents: "{{ [keyops_vault_removed_agents | default([])] | flatten | join(',') | split(',') | map('trim') | select | list }}"
