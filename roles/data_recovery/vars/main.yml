# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
__keyops_data_before: "{{ __keyops_data_found.results[0] }}"
# The end is the event in the log and the removal of the one-time key; a kill may have come before.
__keyops_data_done: "{{ __keyops_data_before.sound and not __keyops_data_before.request_open }}"
# Empty in a check run that would ask.
__keyops_data_request: >-
  {{ __keyops_data_before.request_id if __keyops_data_before.sealed else keyops_request.request_id | default('', true) }}
__keyops_data_places: "{{ keyops_data_sources | keyops.lifecycle.sources_below(keyops_data_folder) }}"
