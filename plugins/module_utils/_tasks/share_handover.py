# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A leaving agent hands its shares to its successor: on the agent's own machine, with the agent's own keys.

For each revision that names this agent with these keys, the share is opened, compared with the record, and sealed to
the successor (_membership/handed_shares.py). What the agent's keys open besides goes nowhere.
"""

from __future__ import annotations

import contextlib

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import keys_of_agent
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import handed_shares
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.change_options import (
    read_layer_certificate,
    read_successor,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import revisions
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import sign_handover


def run(task: HostTask) -> FlowResult:
    """See the module's docstring.

    Relay in: ``{"keys": {key ID: {"records": [base64], "shares": {digest: base64}}}}``; out: ``{"agent_id",
    "handovers": [base64]}``. The step ``identify`` returns the agent ID alone.
    """
    params = task.params
    successor = read_successor(params["successor"])
    layer_for = read_layer_certificate(params["successor"])
    with keys_of_agent.opened(params) as keys:
        if successor.agent_id == keys.agent_id:
            raise OptionError(
                "successor: has the encryption key of this agent; name the successor, or use your earlier keys"
            )
        if task.step == "identify":
            return FlowResult(False, [], relay={"agent_id": keys.agent_id})
        handed = []
        results = []
        for key_id, relayed in task.relay["keys"].items():
            messages = {digest: canonical.decode(text) for digest, text in relayed["shares"].items()}
            for text in relayed["records"]:
                with contextlib.suppress(FormatError):  # key_archive_info reports such revisions
                    revision = revisions.read(canonical.decode(text), key_id)
                    shares, problems = handed_shares.seal_all(revision, messages, keys, successor, layer_for)
                    handed += shares
                    if shares or problems:
                        row = {"key_id": key_id, "record": revision.number, "key_owner": revision.key_owner}
                        named = {"groups": [share.group for share in shares], "problems": list(map(str, problems))}
                        results.append({**row, **named, "changed": bool(shares)})
        signed = sign_handover(keys.agent_id, successor, handed, keys.signing_key)
    relay = {"agent_id": keys.agent_id, "handovers": [canonical.encode(envelope) for envelope in signed]}
    return FlowResult(bool(handed), results, relay=relay)
