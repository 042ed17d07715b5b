# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Whether a replaced key may have encrypted: then it is never destroyed by a rotation.

The other way round than _usage/eligibility.py: there everything that could let a key sign keeps it from the archive;
here everything that could have let others encrypt to it keeps it from being destroyed. A declared usage is believed
only where it keeps the key. Certificates keep a key, too, with one exception: another program's key, which carries no
usage, may go if it is declared to authenticate and its own certificate is for TLS alone.
"""

from __future__ import annotations

import os
from collections.abc import Iterator

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import can_only_sign
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.rotate import rotation_files as names
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import evidence_gathering as evidences
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import usages
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts, Evidence

_ENCRYPTION = (*usages.NONSIGNING_EXTENDED_KEY_USAGES, usages.ANY_EXTENDED_KEY_USAGE)


def may_have_encrypted(facts: KeyFacts, path: str, item: dict, state_dir: str) -> str | None:
    """Why losing the key could lose somebody's data; None for a key that is known to have signed only.

    Args:
        facts: of the predecessor.
        path: where it lies now.
        item: of ``keys``.
        state_dir: where this host's receipts are.

    Raises:
        FileError: the folders cannot be read.
    """
    if can_only_sign(facts.algorithm):
        return None
    unknown = "neither the key nor a TLS certificate shows that it is a signing key, so it may have encrypted data"
    is_foreign = facts.bound_usage is None and item["usage"] == "authentication"
    if facts.bound_usage not in usages.SIGNING and not is_foreign:
        return unknown
    if item["usage"] in usages.NONSIGNING:
        return f"the task says that its usage is {item['usage']}"
    try:
        named = evidences.read_named(list(_list_beside(facts, item)))
    except (FileError, FormatError) as error:
        return f"its certificate or CSR cannot be read, and may allow encryption ({error})"
    own = [each for each in named if (each.kind, each.key_id) == (certificate_parts.CERTIFICATE, facts.key_id)]
    if is_foreign and not any(usages.is_for_tls(each.key_usage, each.extended_key_usage) for each in own):
        return unknown
    subjects = [evidences.Subject(facts, each, named=named) for each in (path, item["key"])]
    gathered = evidences.gather(subjects, state_dir).evidence
    return next((reason for evidence in gathered for reason in _find_reasons(evidence)), None)


def _list_beside(facts: KeyFacts, item: dict) -> Iterator[str]:
    """Its own certificate and request, where there are any."""
    for each in (item, {**item, "rotation_dir": None}) if item["rotation_dir"] else (item,):
        paths = (
            names.old_of(names.aside(each, name), facts.key_id) for name in ("certificate", "request") if item[name]
        )
        yield from filter(os.path.lexists, paths)


def _find_reasons(evidence: Evidence) -> Iterator[str]:
    if evidence.receipt_usage:
        yield f"this host has an archive receipt for it (usage {evidence.receipt_usage}), so it may have encrypted data"
    for certificate in (*evidence.named, *evidence.nearby):
        if certificate.key_id == evidence.facts.key_id and _lets_encrypt(certificate):
            yield f"{certificate.source}: this {certificate.kind} allows encryption"


def _lets_encrypt(certificate: CertificateFacts) -> bool:
    """Whether others may have encrypted by it; without a key usage it allows everything (RFC 5280 section 4.2.1.3).

    Of one without a key usage an extended one tells: a server's or client's is not for anybody's stored data.
    """
    if usages.is_for_tls(certificate.key_usage, certificate.extended_key_usage):
        return False
    if certificate.key_usage is not None:
        return any(bit in usages.NONSIGNING_BITS for bit in certificate.key_usage)
    # A request says what was asked for, and what a CA made of that its certificate says.
    if certificate.extended_key_usage is None:
        return certificate.kind == certificate_parts.CERTIFICATE
    return any(purpose in _ENCRYPTION for purpose in certificate.extended_key_usage)
