# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Revoke at the ACME server
  keyops.lifecycle.acme_revocation:
    acme: "{{ __keyops_revocation.issuer.acme }}"
    certificates: "{{ __keyops_revocation.certificates }}"
    reason: "{{ __keyops_revocation.reason }}"
  register: __keyops_revocation_result
