# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store on a token the other certificates of a delivered key, and those of its CAs.

The key's certificates have its ID, because that is how programs find the key for old mail. Cards, and HSMs that store a
pair as one object, allow only one certificate for each ID. What a token cannot hold is a warning.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass, field

from ..._base.errors import FormatError, TokenError
from ..._base.messages import Message
from ..._base.remedies import Remedy
from ..._lifecycle.export.export_sources import SourceKey
from ..._lifecycle.key_access.open_tokens import OpenToken
from ..._lifecycle.pkcs12 import key_certificates
from . import certificates


@dataclass(frozen=True)
class _Object:
    der: bytes = field(repr=False)
    label: str
    object_id: str


@dataclass
class Completion:
    """What was added to a token, or would be in check mode.

    Attributes:
        held: The DER certificates that the token has afterwards, apart from the key's current one.
        omitted: By reason, the DER certificates that it cannot hold.
    """

    changed: bool = False
    held: list[bytes] = field(default_factory=list, repr=False)
    omitted: dict[str, list[bytes]] = field(default_factory=dict, repr=False)

    def list_messages(self, dest: str) -> list[Message]:
        """Return a message for each reason why certificates are missing."""
        found = []
        for reason, omitted in self.omitted.items():
            listed = "; ".join(map(key_certificates.describe_certificate, omitted))
            cause = f"{dest}: the token cannot hold the certificate {listed} ({reason})"
            remedy = Remedy("Programs may need it for old mail, so give it to the owner separately")
            found.append(Message("certificate-omitted-from-token", cause, remedy, place=dest))
        return found


def complete(token: OpenToken, source: SourceKey, label: str, object_id: str, check_mode: bool) -> Completion:
    """Add the certificates that the token lacks for the key with this label and ID."""
    completion = Completion()
    stored = certificates.list_all(token)
    kept = {other.der for other in stored if certificates.is_kept_for_old_mail(other)}
    present = {other.der for other in stored}

    wanted = []
    for der in source.other_certificates:
        if der in kept:
            completion.held.append(der)
        elif not token.capabilities.can_copy or token.capabilities.relabelling == "by_id":
            completion.omitted.setdefault("it allows one for each key", []).append(der)
        else:
            wanted.append(_Object(der, label + certificates.build_label_suffix(der), object_id))
    for der in source.chain:
        if der in present:
            completion.held.append(der)
        elif token.capabilities.relabelling == "by_id":
            completion.omitted.setdefault("it allows none without its key", []).append(der)
        else:
            wanted.append(
                _Object(der, "CA" + certificates.build_label_suffix(der), hashlib.sha256(der).hexdigest()[:40])
            )

    for new in wanted:
        try:
            token.require_owner_access()
            if not check_mode:
                certificates.write(token, new.der, new.label, new.object_id)
        except (FormatError, TokenError) as error:
            completion.omitted.setdefault(error.cause, []).append(new.der)
            continue
        completion.held.append(new.der)
        completion.changed = True
    return completion
