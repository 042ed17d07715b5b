# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options of the private modules that advance a routine."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
attributes:
  action_group:
    description: Use C(group/keyops.lifecycle.all) or C(group/keyops.lifecycle.policy) in C(module_defaults).
    support: full
    membership:
      - keyops.lifecycle.all
      - keyops.lifecycle.policy
options:
  resumes:
    description: Whether the loop of errands calls it to continue the routine, instead of starting it.
    type: bool
    default: false
"""

    INPUTS = r"""
options:
  inputs:
    description: The role's variables. The modules that the routine runs validate them.
    type: dict
    required: true
"""
