# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The attributes that all modules share. A module lists this fragment last: the first one to state a value wins."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options: {}
requirements:
  - cryptography >= 3.4.8 on hosts, >= 38 on the controller
attributes:
  check_mode:
    description: Can run in C(check_mode) and predict what would change, also for keys that the same check run would
      have made.
    support: full
  diff_mode:
    description: Returns what has changed or would change as facts and key IDs, never as material.
    support: full
  idempotent:
    description: A second run with the same options changes nothing.
    support: full
  action_group:
    description: >-
      Use C(group/keyops.lifecycle.all) in C(module_defaults) to set an option of all modules in a play, which each of
      them must have.
    support: full
    membership:
      - keyops.lifecycle.all
"""

    INFO = r"""
options: {}
attributes:
  check_mode:
    description: Changes nothing, so it runs in C(check_mode) as always.
    support: full
  diff_mode:
    description: Changes nothing, so there is no difference to return.
    support: N/A
  idempotent:
    description: Changes nothing.
    support: full
"""

    NO_DIFF = r"""
options: {}
attributes:
  diff_mode:
    description: Returns no difference.
    support: none
"""
