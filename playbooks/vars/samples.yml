# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Hosts that stand for the whole inventory. A playbook that loads this file starts with tasks/sample_hosts.yml, because the
# samples of an earlier playbook may be out of date. A "when" on the user's import may skip that task for some hosts.
__keyops_samples: >-
  {{ __keyops_sampled.samples
     | default({'inventory_dir': groups['all'], 'issuers': groups['all'], 'recovery_groups': groups['all'], 'vault': groups['all'], 'without_keys': []}) }}
