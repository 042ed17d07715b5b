# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# For each issuer: its kind, its settings, and the certificates that it must issue.
__keyops_issuers: "{{ keyops_certify_keys | keyops.lifecycle.by_issuer(keyops_issuer, true) }}"
# The certificates that wait for one issuer, as pairs of the desired certificate and the host's current state.
__keyops_uncertified: >-
  {{ __keyops_current_issuer.certificates | selectattr('certificate', 'in', dict.fromkeys(__keyops_waiting_rows | map(attribute='certificate')))
     | zip(__keyops_waiting_rows | selectattr('certificate', 'in', dict.fromkeys(__keyops_current_issuer.certificates | map(attribute='certificate'))))
     | list }}
# The keys among them that have no certificate because a task has failed.
__keyops_unissued: >-
  {{ __keyops_uncertified | map('first') | zip_longest(__keyops_issued.results | default([]), fillvalue={'issued': none})
     | rejectattr('1.issued') | map(attribute='0.key') }}
# The challenges that the ACME server expects to be published.
__keyops_challenges: "{{ __keyops_acme_orders.results | default([]) | map(attribute='challenges') | flatten | unique(case_sensitive=true) }}"
