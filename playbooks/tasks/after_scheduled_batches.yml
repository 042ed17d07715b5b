# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Report on all batches of a scheduled job, and fail the hosts whose failure scheduled_batch.yml has deferred.
- name: Summarize by key
  keyops.lifecycle._finish_run:
    steps: ["{{ __keyops_role }}"]
    result_of: "{{ __keyops_role }}"
    is_part: "{{ __keyops_sets_no_result | default(false) }}"
    after_batches: scheduled
    warns_of_mistakes: true
  register: __keyops_verdict
  run_once: true

- name: Fail the hosts that failed in their batch
  keyops.lifecycle._fail:
    failures: >-
      {{ [dict(__keyops_host_error, msg=__keyops_host_failure) if __keyops_host_failure is defined else __keyops_verdict.failures[inventory_hostname]] }}
    reports_unreachable: true
  when: __keyops_host_failure is defined or inventory_hostname in __keyops_verdict.failures | default({})
