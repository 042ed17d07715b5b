# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Listing records, the signing register and recovery requests requires the duty migrator on a vault server.
# A departure and the revocation of unused certificates are routine, so they need only the archiver's login.
__keyops_officer_vault: >-
  {{ lookup('keyops.lifecycle.vault', 'archiver', hosts=__keyops_samples.vault)
       if keyops_departed_owner | default('') != '' or keyops_unused_certificates | default('') != ''
     else keyops_officer_vault if keyops_officer_vault is defined and (keyops_vault_of is not defined or inventory_hostname != 'localhost')
     else lookup('keyops.lifecycle.vault', 'migrator', hosts=__keyops_samples.vault) }}
# Only the issuers are flattened: on the keys, that filter would evaluate every option, and fail for a passphrase that this operator lacks.
# Of the two queries, the second survives a variable that is not a list, and a key in two lists.
__keyops_all_issuers: >-
  {{ (__keyops_samples.issuers | map('extract', hostvars) | map(attribute='keyops_issuer', default={}) | list
      + __keyops_samples.issuers | map('extract', hostvars) | map(attribute='keyops_keys', default=[]) | select
        | map('map', attribute='issuer', default={}) | map('list') | flatten(levels=1)
      + (query('keyops.lifecycle.declared_keys', *__keyops_samples.issuers, default=none)
         + query('keyops.lifecycle.declared_keys', *__keyops_samples.issuers, default=none, _skips_unreadable=true)) | select
        | map('map', attribute='issuer', default={}) | map('list') | flatten(levels=1)
      + __keyops_samples.issuers | map('extract', hostvars) | map(attribute='keyops_people_keys', default=[]) | select
        | map('map', attribute='issuer', default={}) | map('list') | flatten(levels=1))
     | select | unique }}
