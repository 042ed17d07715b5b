# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Ask the issuers to revoke
  keyops.lifecycle._revoke:
    resumes: "{{ __keyops_routine | default('') == 'revoke' }}"
    inputs:
      offers: "{{ __keyops_revocations }}"
      vault: "{{ __keyops_revocation_vault | default(omit) }}"
  register: __keyops_revocation
