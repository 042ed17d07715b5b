# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The attributes that all modules share. A module lists this fragment last: the first one to state a value wins."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options: {}
requirements:
  - cryptography >= 3.4.8 on hosts, >= 48 on the controller
attributes:
  check_mode:
    description: >-
      Can run in C(check_mode) and predict changes, including for keys that earlier tasks of the same run would have
      generated.
    support: full
  diff_mode:
    description: >-
      In diff mode, returns what has changed or would change, as public facts and key IDs. Never returns key material.
    support: full
  idempotent:
    description: A second run with the same options changes nothing.
    support: full
  action_group:
    description: >-
      Use C(group/keyops.lifecycle.all) in C(module_defaults) to set defaults for all modules of this collection. Every
      such module in the play must accept the options that you set.
    support: full
    membership:
      - keyops.lifecycle.all
"""

    # For a module with the options policy and vault. List it before the fragment vault, since the first value wins.
    POLICY = r"""
options: {}
attributes:
  action_group:
    description: >-
      Use C(group/keyops.lifecycle.all) in C(module_defaults) to set defaults for all modules of this collection. Every
      such module in the play must accept the options that you set. Use C(group/keyops.lifecycle.vault) to set O(vault),
      and C(group/keyops.lifecycle.policy) to set O(policy), for all modules that accept it.
    support: full
    membership:
      - keyops.lifecycle.all
      - keyops.lifecycle.vault
      - keyops.lifecycle.policy
"""

    INFO = r"""
options: {}
attributes:
  check_mode:
    description: Does not modify state, so it behaves the same in C(check_mode).
    support: full
  diff_mode:
    description: Does not modify state, so there is no diff.
    support: N/A
  idempotent:
    description: Does not modify state.
    support: full
"""

    NO_DIFF = r"""
options: {}
attributes:
  diff_mode:
    description: Does not return a diff.
    support: none
"""
