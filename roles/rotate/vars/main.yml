# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# keyops_keys, also where its names use facts that the play lacks. Tasks read only this variable.
__keyops_keys: "{{ lookup('keyops.lifecycle.declared_keys', default=none) or keyops_keys }}"
# keyops_disks without evaluating its credentials. Tasks read only this variable.
__keyops_disks: "{{ lookup('keyops.lifecycle.declared_keys', disks=true) }}"
__keyops_requests: "{{ keyops_rotation.progress.requests | default({'resumes': false, 'served': []}) }}"
__keyops_needs_pass: "{{ keyops_rotation.progress.needs_pass | default(false) }}"
__keyops_waits_for_cas: >-
  {{ keyops_rotation.progress is defined and [] | keyops.lifecycle.waiting_keys([], progress=keyops_rotation.progress) | length > 0 }}
__keyops_problems: >-
  {{ ([keyops_rotation] if keyops_rotation.error_class is defined else [])
     + (hostvars[keyops_rotation.progress.crl_host].get('__keyops_crl_problems', []) if keyops_rotation.progress.crl_host | default(none) else [])
     + (__keyops_crl_problems if keyops_rotation.progress.crls | default(false) else []) }}
