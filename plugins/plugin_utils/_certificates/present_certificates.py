# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Steps 1 and 2 of key_certificate.py: what a host's CSR requests, and whether its present certificate may stay."""

from __future__ import annotations

import datetime
import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    CertificateRefused,
    FileMissing,
    FormatError,
    OptionError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts, identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.usage_attribute import CONFLICT, usage_of
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.csr_content import (
    ContentOptions,
    SignerRequestOptions,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_certificate import KeyItem, LookRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import request_profiles, usages
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issued
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issued import Issued

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    note_missing_library(error)


@dataclass(frozen=True)
class Asked:
    """A request, and the usage of its key."""

    pem: str = field(repr=False)
    content: request_profiles.Content
    usage: str

    @property
    def digest(self) -> str:
        """Of what it requests."""
        # Certificates from earlier CSRs for timeStamping, where it was not critical, are unusable and get replaced.
        facts = {**self.content.facts(), **({"critical": True} if self.content.is_for_time_stamps else {})}
        return canonical.hash_bytes(json.dumps(facts, sort_keys=True).encode())

    def identify_order(self, item: KeyItem) -> str:
        """The digest of what is requested from which issuer."""
        return canonical.hash_bytes(f"{self.digest} {item['issuer_id'] or ''}".encode())


def read_asked(item: KeyItem, seen: LookRow, check_mode: bool, presumes: bool) -> Asked | None:
    """The host's CSR; None in check mode if there is none yet.

    Raises:
        OptionError: it differs from the item, and the task does not presume that it would have been rewritten.
    """
    if not seen["request"]:
        if check_mode:
            return None
        raise FileMissing(f"path: there is no CSR at {item['path']}; create it with csr first")
    try:
        request = x509.load_pem_x509_csr(seen["request"].encode())
        content = request_profiles.content_of(request)
        der = request.public_bytes(serialization.Encoding.DER)
        algorithm = identity.algorithm_of(certificate_parts.read(der, tolerant=False).public_key)
    except (
        FormatError,
        ValueError,
        UnsupportedAlgorithm,
        x509.UnsupportedGeneralNameType,
        x509.DuplicateExtension,
    ) as error:
        raise OptionError(f"path: the CSR at {item['path']} cannot be read; create it again with csr") from error
    usage = item["usage"] or usage_of(frozenset(content.key_usage))
    if usage == CONFLICT:
        raise OptionError("usage: is required, because the CSR does not state a usage")
    if item["subject"] or item["subject_alt_name"]:
        expected = request_profiles.read_wanted(_add_no_password(item), usage, content.key_id, algorithm)
        comparable = expected if content.alternatives else request_profiles.omit_derived_emails(expected, item)
        wanted: Mapping[str, object] = comparable.facts()
        actual: Mapping[str, object] = content.facts()
        differing = [name for name, value in actual.items() if value != wanted[name]]
        if differing and check_mode and presumes:
            return Asked(seen["request"], expected, usage)
        if differing:
            raise OptionError(
                f"{differing[0]}: the CSR at {item['path']} has {actual[differing[0]]!r}, but the task "
                f"specifies {wanted[differing[0]]!r}; create the CSR again with csr"
            )
    return Asked(seen["request"], content, usage)


def _add_no_password(options: SignerRequestOptions) -> ContentOptions:
    """Complete the options: key_certificate has no ``challenge_password``."""
    return {**options, "challenge_password": None}


def judge_kept(asked: Asked | None, seen: LookRow, item: KeyItem) -> tuple[Issued | None, str]:
    """The host's present certificate, and why it cannot stay."""
    if not seen["certificate"]:
        return None, "there is no certificate yet"
    try:
        before = issued.read(seen["certificate"])
        _require_first(before, asked.content.key_id if asked else seen["key_id"])
        before.check_moment()
    except CertificateRefused as error:
        return None, f"the current certificate cannot be kept: {error}"
    if before.facts.key_id != (asked.content.key_id if asked else seen["key_id"]):
        return before, "the current certificate belongs to another key"
    if asked is None:  # check mode, before the key's first CSR
        return before, ""
    # An issuer may have changed what was requested, so the two CSRs are compared, and not CSR and certificate.
    if seen["asked"] and seen["asked"] != asked.digest:
        return before, "the CSR has changed since the current certificate was issued"
    # Releases up to 0a87812 left no note. They certified keys that they had generated, and went by the files' times.
    if not (seen["asked"] or seen["foreign_key"]) and seen["newer"] and _list_differences(before, asked):
        return before, "the requested names or purposes have changed since the current certificate was issued"
    if item["renew"]:
        return before, "renewal was requested"
    if before.ends_within(datetime.timedelta(days=item["renew_days"])):
        return before, f"the current certificate expires at {before.shown['not_after']}"
    return before, ""


def _require_first(present: Issued, key_id: str) -> None:
    """A chain in the wrong order would look like another key's certificate, and be replaced."""
    key_ids = [key_id_of_certificate(each.public_bytes(serialization.Encoding.DER)) for each in present.loaded]
    if key_id in key_ids[1:] and key_ids[0] != key_id:
        raise OptionError(
            f"the key's certificate is number {key_ids.index(key_id) + 1} in this file, which is not changed; move it "
            "to the beginning, followed by its chain"
        )


def _list_differences(present: Issued, asked: Asked) -> list[str]:
    (subject, names), content = present.names, asked.content
    purposes = set(content.purposes) - set(present.facts.extended_key_usage or content.purposes)
    lacks = [*sorted(set(content.alternatives) - set(names)), *map(usages.name_extended_key_usage, sorted(purposes))]
    surplus = sorted(set(names) - set(content.alternatives))
    return [
        *([f"has the subject {subject}"] if subject != content.subject.rfc4514_string() else []),
        *([f"lacks {', '.join(lacks)}"] if lacks else []),
        *([f"also has {', '.join(surplus)}, which its successor would lack"] if surplus else []),
    ]


def list_remarks(item: KeyItem, seen: LookRow, asked: Asked, kept: Issued) -> Iterator[str]:
    """How a certificate that stays differs from the inventory."""
    if seen["foreign_key"] and (differences := _list_differences(kept, asked)):
        yield (
            f"{item['certificate']}: another tool installed this certificate, so it is kept, although it "
            f"{describe.make_printable('; '.join(differences))}. Correct request, or replace it now: run the playbook "
            f"rotate with -e keyops_rotate_key_ids={asked.content.key_id}"
        )
    if seen["issuer_id"] and item["issuer_id"] and seen["issuer_id"] != item["issuer_id"]:
        yield (
            f"{item['certificate']}: it is from the issuer {describe.make_printable(seen['issuer_id'])}, but the "
            f"inventory specifies {item['issuer_id']}. Run the playbook rotate to replace it"
        )
