# SPDX-License-Identifier: GPL-3.0-or-later

"""An agent's share must agree with the archive record."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import ShareMismatch
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.release import revisions
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.sealed_keys import Share
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.share_text import hash_values

VALUES = ("0" * 64,)
AGENT = RecordedAgent("anna", "a" * 64, b"", b"", share_digest=hash_values(VALUES))
GROUP = RecordedGroup("office", 1, "b" * 32, (AGENT,))
RECORD = Record("c" * 64, 1, "mail1", "key_transport", "rsa-2048", b"", sealed_key="d" * 64, groups=(GROUP,))
SHARE = Share(
    key_id=RECORD.key_id,
    key_owner="mail1",
    usage="key_transport",
    group="office",
    threshold=1,
    agents=1,
    agent_id=AGENT.agent_id,
    sealed_key=RECORD.sealed_key,
    kek_id=GROUP.kek_id,
    share_digests=GROUP.share_digests,
    values=VALUES,
)
OTHER_VALUES = {
    "key_id": "e" * 64,
    "key_owner": "mail2",
    "usage": "key_agreement",
    "group": "board",
    "threshold": 2,
    "agents": 2,
    "agent_id": "e" * 64,
    "sealed_key": "e" * 64,
    "kek_id": "e" * 32,
    "share_digests": ("e" * 64,),
    "wrapped": SimpleNamespace(wrapping="another mechanism"),
    "values": ("1" * 64,),
}


@pytest.mark.parametrize("field", OTHER_VALUES)
def test_a_share_that_differs_from_the_record_in_one_field_is_refused(field):
    revisions.check_share(SHARE, RECORD, GROUP, AGENT)
    with pytest.raises(ShareMismatch):
        revisions.check_share(replace(SHARE, **{field: OTHER_VALUES[field]}), RECORD, GROUP, AGENT)
