# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the signing keys among a host's other key files, so that the controller notices unregistered ones."""

from __future__ import annotations

import datetime
import os
from collections.abc import Iterable, Sequence

from ..._base import messages
from ..._base.algorithms import SIGNING
from ..._base.errors import KeyopsError
from ..._base.formats import canonical, times
from ..._base.messages import Message
from ..._protocol.key_archive import OtherKeyItem, SigningKeyFacts
from ..key_access import key_files


def describe(paths: Iterable[str], other_keys: Sequence[OtherKeyItem]) -> list[SigningKeyFacts]:
    """Return the existing keys whose own usage attribute shows that they sign, and report unreadable files."""
    passphrases = {item["key"]: item["passphrase"] for item in other_keys}
    keys = []
    for path in paths:
        try:
            facts = key_files.read_facts(path, passphrases.get(path))
        except KeyopsError as error:
            cause = f"not compared with the signing register: {error.cause}"
            messages.report(Message("signing-key-not-compared", cause, error.remedy, place=path))
            continue
        if facts is None or facts.bound_usage not in SIGNING:
            continue
        modified = datetime.datetime.fromtimestamp(os.stat(path).st_mtime, datetime.timezone.utc)
        keys.append(
            SigningKeyFacts(
                key=path,
                key_id=facts.key_id,
                usage=str(facts.bound_usage),
                algorithm=facts.algorithm,
                public_key=canonical.encode_base64(facts.public_key),
                modified=times.format_time(modified),
            )
        )
    return keys
