# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options of the steps that ``keyops-agent`` and the module recovery_agents perform, and that are not modules.

With these argument specs, ``story.Machine.run`` fills in the defaults and runs one step directly on a vault. A test can
thus stop between two steps, or give a step input that no letter would have. For real letters, see agents/post.py.
"""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.option_specs import (
    AGENT_KEYS,
    RECOVERY_GROUPS,
    VAULT,
)

_TEXT = {"type": "str"}
_GROUP = {"type": "dict", "options": RECOVERY_GROUPS["recovery_groups"]["options"]}
_AGENT = {"type": "dict", "options": _GROUP["options"]["agents"]["options"]}
_ON_AGENTS_MACHINE = {**VAULT, **AGENT_KEYS, "encryption_key": _TEXT}

#: By the name of the step's entry file.
SPECS = {
    "agent_proof": {**_ON_AGENTS_MACHINE, "sample": {"type": "int", "default": 20}},
    "decision_approval": {**_ON_AGENTS_MACHINE, "decision_id": _TEXT},
    "freeze_lift": {**_ON_AGENTS_MACHINE, "key_id": _TEXT, "freeze_id": _TEXT, "reason": _TEXT},
    "share_handover": {**_ON_AGENTS_MACHINE, "successor": _AGENT},
    "share_takeover": {**_ON_AGENTS_MACHINE, "predecessor": _TEXT, "group": _TEXT},
    "share_repair": {
        **_ON_AGENTS_MACHINE,
        "lost": _TEXT,
        "recipient": _TEXT,
        "recipient_post_quantum_certificate": _TEXT,
        "successor": _AGENT,
        "new_group": _GROUP,
        "prover": _TEXT,
        "minimum_threshold": RECOVERY_GROUPS["minimum_threshold"],
    },
    "handover_completion": {**VAULT, **RECOVERY_GROUPS, "agent": _TEXT, "group": _TEXT},
    "share_protection": {**VAULT, **RECOVERY_GROUPS},
}

#: The step of an enrolment that generates the ML-KEM key. It needs no vault.
POST_QUANTUM_KEY = {
    "key": _TEXT,
    "passphrase": _TEXT,
    "certificate": _TEXT,
    "algorithm": {"type": "str", "default": "ml-kem-768"},
    "signing_key": _TEXT,
    "signing_key_passphrase": _TEXT,
    "signing_key_pin": _TEXT,
    "signing_certificate": _TEXT,
    "days": {"type": "int", "default": 1095},
}
