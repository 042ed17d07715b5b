# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read a key and its certificates as its services would load them."""

from __future__ import annotations

from dataclasses import dataclass, field

from ..._base.formats import canonical
from ..._base.locations.location import KeyLocation
from ..._base.messages import Message
from ..._pki.keys import reference
from ..._protocol.key_services import KeyItem
from ..certification import certificate_files
from ..certification.certificate_files import CertificateFile
from ..key_access.key_files import read_facts
from . import rotation_files, served_notes
from .rotation_files import PendingSwitch


@dataclass(frozen=True)
class ServedKey:
    """One item of key_services' ``keys``, and its files.

    Attributes:
        version: The digest of the key ID and the certificates; empty unless services could load them.
        usage: The usage that is stored in the key, or else the item's.
        switch: The rotation that has activated this key and is not finished.
        mismatch: A message if the certificate is another key's.
        is_half_switched: Whether an unfinished rotation explains that mismatch.
    """

    item: KeyItem = field(repr=False)
    key_id: str = ""
    version: str = ""
    usage: str | None = None
    certificate: CertificateFile | None = None
    switch: PendingSwitch | None = None
    mismatch: Message | None = None
    is_half_switched: bool = False

    @property
    def ders(self) -> list[bytes]:
        """The key's certificate and its chain."""
        return [certificate.der for certificate in self.certificate.certificates] if self.certificate else []

    @property
    def identity(self) -> str:
        """What a service is seen to serve: the digest of the key's certificate, or without one, the key's ID."""
        return canonical.hash_bytes(self.ders[0]) if self.ders else self.key_id


def read(item: KeyItem, state_dir: str) -> ServedKey:
    """Read a key and its certificate. A key outside a file is known only from its certificate or its pending switch."""
    file = certificate_files.read(item["certificate"], item["passphrase"]) if item["certificate"] else None
    certificates = file.certificates if file else []

    usage = item["usage"]
    if KeyLocation.of_item(item).file is None:
        switch = rotation_files.read_pending_switch(state_dir, item["key"])
        key_id = certificates[0].key_id if certificates else ""
        if switch:
            key_id = key_id or switch.key_id
    else:
        path = reference.parse_path_and_name(item["key"])[0]
        switch = rotation_files.read_pending_switch(state_dir, path)
        facts = read_facts(KeyLocation.of_item({**item, "key": path}).text, item["passphrase"])
        key_id = facts.key_id if facts else ""
        if facts:
            usage = facts.bound_usage or usage

    if not key_id or (item["certificate"] and not certificates):
        return ServedKey(item, key_id)
    if certificates and certificates[0].key_id != key_id:
        cause = f"{item['certificate']}: it is not the certificate of {item['key']}, so no service is notified"
        mismatch = Message("mismatched-pair-not-served", cause, place=item["key"], key_id=key_id)
        return ServedKey(item, key_id, mismatch=mismatch, is_half_switched=switch is not None)

    version = served_notes.compute_version(key_id, [certificate.der for certificate in certificates])
    return ServedKey(item, key_id, version, usage, file, switch if switch and switch.key_id == key_id else None)
