# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Options that several modules share, a section for each."""

from __future__ import annotations


class ModuleDocFragment:
    STATE = r"""
options:
  state_dir:
    description:
      - Folder on the host for receipts and for the one-time keys of open recovery requests.
      - The default is C(/var/lib/keyops) for root, and C($XDG_STATE_HOME/keyops) or C(~/.local/state/keyops) for
        other users.
    type: path
"""

    STEP = r"""
options:
  step:
    description: Internal. Set by the collection's action plugin only, which refuses it in a task.
    type: str
  relay:
    description: Internal. Set by the collection's action plugin only, which refuses it in a task.
    type: str
"""

    POLICY = r"""
options:
  policy:
    description:
      - A policy, which says what keys of each usage may be. A key or request that breaks a rule is refused before
        anything changes, with the error class C(PolicyRefused). The message names the rule, its value, its source and
        the remedy.
      - A dictionary, or the name of a built-in profile, V(default), V(nist-sp800-57), V(cnsa-2.0) or V(cabf-smime).
      - In a dictionary, C(extends) names a profile, and C(usages) and C(all_usages) override single rules of it.
      - It is read on the controller, and no host gets it. The format is in the collection's C(policy.md).
      - Without it, nothing is compared with a policy.
    type: raw
"""

    AGENT_FILES = r"""
options:
  agent_files:
    description:
      - Absolute path of a folder on the controller, for recovery agents who cannot reach the vault.
      - M(keyops.lifecycle.recovery_request) writes a file C(*.request) for each agent there. The agent approves with
        it, and sends back a file C(*.approval). Put it into the same folder. The modules that recover keys read all of
        them.
      - The files hold public facts, and data that only this one agent can open. You may send them by mail or chat.
    type: path
"""

    EXPECTED_HEADS = r"""
options:
  expected_heads:
    description: Earlier heads of the log. It must still have each of them.
    type: list
    elements: dict
    default: []
    suboptions:
      number:
        description: Number of the event.
        type: int
        required: true
      digest:
        description: SHA-256 digest of the event.
        type: str
        required: true
"""

    SIGNING_KEY = r"""
options:
  signing_key:
    description: Key reference of the agent's signing key on this machine, a path or a C(pkcs11:) URI.
    type: str
    required: true
  signing_key_passphrase:
    description: Passphrase of O(signing_key) in a file.
    type: str
  signing_key_pin:
    description: >-
      User PIN of the smart card or other token that O(signing_key) is on, unless C(pin-source) is in the URI. It is
      tried once.
    type: str
"""

    REVOCATIONS = r"""
options:
  reason:
    description: Why, for the event log.
    type: str
    required: true
  revoked:
    description: What the issuers have done with RV(ignore:to_revoke), each row with C(digest), C(state) and C(problem).
    type: list
    elements: dict
    default: []
  revoked_by_hand:
    description: Serial numbers, in hexadecimal, of certificates that you have had revoked yourself.
    type: list
    elements: str
    default: []
"""
