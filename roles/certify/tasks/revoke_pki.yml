# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Revoke at the PKI engine
  keyops.lifecycle.vault_revocation:
    vault: "{{ __keyops_revocation.issuer.pki.vault | default(none) or lookup('keyops.lifecycle.vault', 'archiver') }}"
    mount: "{{ __keyops_revocation.issuer.pki.mount | default(omit) }}"
    certificates: "{{ __keyops_revocation.certificates }}"
  register: __keyops_revocation_result
