# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The keys of all lists, also where their names use facts that the play lacks. Tasks read only this variable.
__keyops_keys: "{{ lookup('keyops.lifecycle.declared_keys', default=none, _skips_unreadable=true) or keyops_keys }}"
# The groups of the whole inventory, because the vault also has the keys of hosts that are not audited.
__keyops_audit_groups: >-
  {{ (__keyops_audit_sampled.samples.recovery_groups | map('extract', hostvars) | map(attribute='keyops_recovery_groups', default=[]) | list
      + [keyops_recovery_groups | default([])]) | flatten(levels=1) | unique }}
# The entries of the whole inventory, because a host's certificate is also stored on other hosts.
__keyops_audit_vouched: >-
  {{ (__keyops_audit_sampled.samples.vouched_certificates | map('extract', hostvars) | map(attribute='keyops_vouched_certificates', default=[]) | list
      + [keyops_vouched_certificates]) | select | flatten(levels=1) | unique }}
# Each host's settings for the playbook apply. The issuer's secrets are not read, because an auditor may not have them.
# hostvars lacks the play's variables. The first host's value stands for them, unless it is that host's own.
__keyops_audit_renewal: >-
  {%- set own = hostvars[inventory_hostname] -%}
  {%- set play_ahead = '' if 'keyops_rotate_ahead' in own else keyops_rotate_ahead | default('') -%}
  {%- set play_issuer = {} if 'keyops_issuer' in own else keyops_issuer | default({}) -%}
  {%- set by_host = {} -%}
  {%- for host in ansible_play_hosts_all -%}
  {%- set variables = hostvars[host] -%}
  {%- set issuer = variables.keyops_issuer | default(play_issuer) or {} -%}
  {%- set ca = issuer.authority | default({}) -%}
  {%- set _ = by_host.update({host: {
        'ahead': variables.keyops_rotate_ahead | default(play_ahead) | string,
        'has_issuer': issuer | length > 0,
        'ca_key': ca.key | default('') | string,
        'ca_host': ca.host | default('') | string,
        'ca_certificate': '' if 'host' in ca else ca.certificate | default('') | string}}) -%}
  {%- endfor -%}
  {{ by_host }}
# The default of keyops_audit_paths: not every host has all of them. Other paths are reported if they are missing.
__keyops_audit_usual_paths: [/etc, /home, /opt, /root, /srv, /var/lib]
# The directory that contains the inventory. It is never an inventory directory itself, where Ansible would parse every file.
__keyops_audit_parent: >-
  {%- set place = namespace(folder=inventory_dir | default('', true) | string) -%}
  {%- for source in ansible_inventory_sources | default([]) | select('directory') | sort | reverse
        if (place.folder ~ '/').startswith(source.rstrip('/') ~ '/') -%}
  {%- set place.folder = source.rstrip('/') | dirname -%}
  {%- endfor -%}
  {{ (place.folder.rstrip('/') ~ '/') if place.folder.startswith('/') else '' }}
__keyops_audit_search: >-
  {{ {'paths': keyops_audit_paths, 'exclude': keyops_audit_exclude,
      'missing_paths': 'ignore' if keyops_audit_search.paths | default(keyops_audit_paths) == __keyops_audit_usual_paths else 'tell'}
     | combine(keyops_audit_search) }}
