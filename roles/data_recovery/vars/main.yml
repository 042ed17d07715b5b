# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
__keyops_data_before: "{{ __keyops_data_found.results[0] }}"
# A recovery is complete once its event is logged and its one-time key is removed; a run may have been killed before that.
__keyops_data_done: "{{ __keyops_data_before.sound and not __keyops_data_before.request_open }}"
# Empty in a check mode run that would create the recovery request.
__keyops_data_request: >-
  {{ __keyops_data_before.request_id if __keyops_data_before.sealed else keyops_request.request_id | default('', true) }}
__keyops_data_sources: "{{ keyops_data_sources | keyops.lifecycle.sources_below(keyops_data_folder) }}"
