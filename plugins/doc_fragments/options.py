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
      - Directory on the host for receipts and for the ephemeral keys of pending recovery requests.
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
  standalone:
    description: Internal. Set by the collection's action plugin only, which refuses it in a task.
    type: bool
    version_added: 1.1.0
  logins:
    description: Internal. Set by the collection's action plugin only, which refuses it in a task.
    type: str
    version_added: 1.2.0
  _is_apply:
    description: Internal. Set by the collection's action plugin only, which refuses it in a task.
    type: bool
    version_added: 1.7.0
  _lists_sudo:
    description: Internal. Set by the collection's action plugin only, which refuses it in a task.
    type: bool
    version_added: 2.0.0
  _accepted:
    description: Internal. Set by the collection's action plugin only, which refuses it in a task.
    type: str
    version_added: 2.0.0
"""

    POLICY = r"""
options:
  policy:
    description:
      - The key policy, which sets rules for each usage. A key or CSR that violates a rule is refused with the error
        class C(PolicyRefused) before anything changes. The message names the rule, its value, its source and the
        remedy.
      - A dictionary, or the name of a built-in profile, V(default), V(nist-sp800-57), V(cnsa-2.0) or V(cabf-smime).
      - In a dictionary, C(extends) names a profile, and C(usages) and C(all_usages) override individual rules.
      - The policy is evaluated on the controller and is not sent to hosts. See C(docs/reference/policy.md) for the
        format.
      - If omitted, the host's variable C(keyops_policy) is used. V(null) means no policy.
    type: raw
"""

    GROUP_POLICY = r"""
options:
  policy:
    description:
      - The key policy, as in M(keyops.lifecycle.key_archive). A change of a recovery group is refused if it lowers the
        threshold or the number of agents below the policy's minimum, or adds an agent without the required
        post-quantum key. Other violations cause warnings.
      - By default, each archived key is subject to the variable C(keyops_policy) of its host.
    type: raw
    version_added: 1.2.0
"""

    RECOVERY_POLICY = r"""
options:
  policy:
    description:
      - The key policy, a dictionary or the name of a built-in profile. It never stops a recovery.
      - A destination that violates a rule on how keys are stored causes a warning, and the event records the rule.
        Disk keys are exempt. See C(docs/reference/policy.md).
      - If omitted, the host's variable C(keyops_policy) is used. Set V(null) for a drill or a data recovery.
    type: raw
    version_added: 1.2.0
"""

    LETTERS = r"""
options:
  letters:
    description:
      - Whether to exchange the letters of this recovery request, which agents answer with C(keyops-agent).
        M(keyops.lifecycle.recovery_request) writes them. The modules that recover keys store the replies, and
        withdraw the letters afterwards.
      - On a vault server, the agents answer there, and no files are written or read.
    type: bool
    default: false
    version_added: 1.2.0
  letters_dir:
    description:
      - Path of the directory on the controller with the C(outbox) and the C(inbox) for O(letters).
      - The default is C(letters) next to a SQLite vault.
    type: path
    version_added: 1.2.0
"""

    AGENT_FILES = r"""
options:
  agent_files:
    description:
      - Path of a directory on the controller with C(*.approval) files, which agents returned up to release 1.7.0.
      - Their approvals are stored in the vault, and count together with the replies to letters.
    type: path
"""

    EXPECTED_HEADS = r"""
options:
  expected_heads:
    description: Previously recorded heads of the event log. The log must still contain all of them.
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
    description: The reason, which is recorded in the event log.
    type: str
    required: true
  revoked:
    description: >-
      The results of submitting RV(ignore:to_revoke) to the issuers. Each item has C(digest), C(state) and C(problem).
    type: list
    elements: dict
    default: []
  revoked_by_hand:
    description:
      - Serial numbers, in hexadecimal, of certificates that were revoked manually. Paste them as OpenSSL, Windows or
        this collection prints them.
      - V(request:REFERENCE) reports that a CA has denied a request that it held, or has revoked its certificate.
    type: list
    elements: str
    default: []
"""
