# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ``keyops_people_keys``: the keys that each person gets.

An entry is an item of ``keyops_keys`` without what differs between people, and without secrets or paths. It is checked
as the item of a sample person, by the code that checks every item.
"""

from __future__ import annotations

import copy
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ....module_utils._base import algorithms, remedies
from ....module_utils._base.algorithms import SIGNING
from ....module_utils._base.errors import OptionError, PolicyRefused
from ....module_utils._base.formats import canonical
from ....module_utils._base.masking import format_option_name
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.usage import subjects, usages
from ....module_utils._pki.usage.purpose_profiles import PROFILES
from ..._ansible import validation
from ..._certificates import issuers
from ..._items.declarations import Declaration
from ..._lifecycle.declaration import declared_keys, module_items
from ..._lifecycle.provisioning import item_mistakes
from . import entry_policy
from .entry_policy import Sample
from .staff_cells import MAX_COMMON_NAME_BYTES
from .staff_list import Row

_VARIABLE = "keyops_people_keys"
_DEFAULT = ({"purpose": "smime_encryption"},)
#: Thunderbird would offer an elliptic-curve signing certificate for encryption too.
_ALGORITHM_BY_ENTRY = {"smime_signing": "rsa-3072"}
OPTIONS = ("purpose", "usage", "algorithm", "issuer", "request")
REQUEST_OPTIONS = ("extended_key_usage", "extensions", "subject")
#: The list gives the commonName and the emailAddress.
_PERSONAL_ATTRIBUTES = ("2.5.4.3", "1.2.840.113549.1.9.1")
#: With these, an editor of the list could obtain the certificate of a server, or answer for the CA.
_SERVER_PURPOSES = ("serverAuth", "secureShellServer", "pkinitKdc", "OCSPSigning")
_LOGIN_OIDS = frozenset(usages.EXTENDED_KEY_USAGES[name] for name in ("clientAuth", "smartcardLogon", "pkinitClient"))
_PURPOSE_NAMES = {oid: name for name, oid in usages.EXTENDED_KEY_USAGES.items()}
_MAX_NAME_LENGTH = 64
_SAMPLE_PERSON = Row("sample", "Sample Person", ("sample@example.com",))
_SAMPLE_STEM = "/sample/entry"


@dataclass(frozen=True)
class KeyPaths:
    """The files of one key in a working directory."""

    key: str
    csr: str
    certificate: str

    @classmethod
    def from_stem(cls, stem: str) -> KeyPaths:
        """Return the paths that differ from ``stem`` only in their extensions."""
        return cls(f"{stem}.key", f"{stem}.csr", f"{stem}.pem")


@dataclass(frozen=True)
class KeyEntry:
    """One valid entry.

    Attributes:
        name: It identifies the entry in the vault and in file names, whatever its position and algorithm are.
        extended_key_usage: Dotted OIDs.
        fingerprint: A digest of the options that shape the key and its CSR.
        variants: The fingerprints that it would have with each algorithm.
        position: The entry's index in the variable.
        options: The options of its items that are the same for all people. An issuer may have secrets.
    """

    name: str
    usage: str
    extended_key_usage: tuple[str, ...]
    fingerprint: str
    position: int
    options: Mapping[str, Any] = field(default_factory=dict, repr=False, compare=False)
    variants: tuple[str, ...] = field(default=(), repr=False)

    @property
    def is_for_login(self) -> bool:
        """Whether its certificates have the person's UPN. Those of an archived key never do."""
        return self.usage in SIGNING and not _LOGIN_OIDS.isdisjoint(self.extended_key_usage)

    def get_issuer(self, default: object) -> object:
        """Return the entry's own issuer as it is written, or else ``default``."""
        return self.options.get("issuer", default)

    def build_item(self, row: Row, paths: KeyPaths) -> dict[str, Any]:
        """Return the item of ``keyops_keys`` for a person's key."""
        return _build_item(self.options, row, paths, upn=row.upn if self.is_for_login else "")


def read(entries: object, issuer: object, policy: object) -> tuple[list[KeyEntry], list[Message]]:
    """Return the entries in the value of ``keyops_people_keys``, and messages.

    Args:
        entries: None stands for the default, an S/MIME encryption key.
        issuer: The value of ``keyops_issuer``.

    Raises:
        OptionError: The message has the mistakes of all entries, and what the policy refuses in the others.
        PolicyRefused: The entries are valid, but the policy forbids one.
    """
    if entries is None:
        entries = _DEFAULT
    if not isinstance(entries, (list, tuple)) or not entries:
        raise OptionError(
            f"{_VARIABLE}: it must be a list with an entry for each key, like [{{purpose: smime_encryption}}]"
        )

    valid: list[KeyEntry] = []
    samples: dict[str, Sample] = {}
    mistakes: list[OptionError] = []
    advice: list[Message] = []
    for position, written in enumerate(entries):
        label = f"{_VARIABLE}[{position}]"
        check = _EntryCheck(written)
        result = check.run(position, issuer)
        if result:
            entry, sample = result
            samples[label] = sample
            if any(entry.name == other.name for other in valid):
                check.mistakes.append(OptionError(f"an earlier entry is also for {entry.name}; remove one of them"))
            valid.append(entry)
        mistakes += [
            OptionError(_relabel(str(error), label), Remedy(steps=error.remedy.steps)) for error in check.mistakes
        ]
        advice += [replace(message, cause=_relabel(message.cause, label)) for message in check.advice]

    try:
        advice += entry_policy.check(policy, samples)
    except (OptionError, PolicyRefused) as error:
        if not mistakes:
            raise
        mistakes.append(OptionError(error.cause, error.remedy))
    if mistakes:
        steps = remedies.list_steps(mistake.remedy for mistake in mistakes)
        raise OptionError(". ".join(map(str, mistakes)), Remedy(steps=tuple(steps)))
    return valid, advice


class _EntryCheck:
    """The checks of one entry."""

    def __init__(self, written: object) -> None:
        self._written = written
        self.mistakes: list[OptionError] = []
        self.advice: list[Message] = []

    def run(self, position: int, default_issuer: object) -> tuple[KeyEntry, Sample] | None:
        """Record the entry's mistakes, and return it with its sample unless one of them leaves its key unknown."""
        if not isinstance(self._written, Mapping):
            self.mistakes.append(OptionError("it must be a dictionary, like {purpose: smime_encryption}"))
            return None
        given = {name: value for name, value in self._written.items() if value is not None}
        try:
            _check_issuer(given.get("issuer", default_issuer))
        except OptionError as error:
            self.mistakes.append(error)
        try:
            options = self._select_options(given)
            sample = self._validate_sample(options)
            return _build_entry(options, sample, position), sample
        except OptionError as error:
            self.mistakes.append(error)
            return None

    def _select_options(self, given: Mapping[str, Any]) -> dict[str, Any]:
        """Return the options that an entry may have. As in an item, those of ``request`` may be next to it."""
        nested = given.get("request", {})
        if not isinstance(nested, Mapping):
            raise OptionError("request: must be a dictionary of options")
        unknown = [name for name in given if name not in (*OPTIONS, *REQUEST_OPTIONS)]
        unknown += [name for name in nested if name not in REQUEST_OPTIONS]
        if unknown:
            self.mistakes.append(
                OptionError(
                    f"an entry cannot have {', '.join(map(format_option_name, unknown))}; its options are "
                    f"{', '.join(OPTIONS)}, and those of request are {', '.join(REQUEST_OPTIONS)}"
                )
            )
        if not given.get("purpose") and not given.get("usage"):
            raise OptionError("purpose: it is missing; set it, for example to smime_encryption, or set usage")

        merged = {**given, **nested}
        request = {name: merged[name] for name in REQUEST_OPTIONS if merged.get(name) is not None}
        _check_subject(request.get("subject", {}))
        options = {name: given[name] for name in OPTIONS if name in given}
        return {**options, "request": request}

    def _validate_sample(self, options: Mapping[str, Any]) -> Sample:
        item = _build_item(options, _SAMPLE_PERSON, KeyPaths.from_stem(_SAMPLE_STEM))
        declaration = Declaration({**item, "issuer": False})
        declaration.require_parsed()
        if declaration.usage == "certificate_signing":
            raise OptionError("a CA's key is not delivered to people; declare it in keyops_keys")
        items = {}
        for module in ("private_key", "csr"):
            spec = module_items.SPECS[module]
            selected = declared_keys.select([declaration], module, None, False)
            params, advice = validation.read({_VARIABLE: spec}, {_VARIABLE: selected})
            items[module] = params[_VARIABLE]
            self.advice += advice

        sample = Sample(key=items["private_key"][0], request=items["csr"][0])
        usage = str(sample.key["usage"])
        oids = usages.list_extended_key_usages(usage, sample.request["extended_key_usage"])
        name = _choose_name(usage, oids, "purpose" in options)
        algorithm = sample.key["algorithm"] or _ALGORITHM_BY_ENTRY.get(name) or algorithms.DEFAULT_BY_USAGE[usage]
        _check_algorithm(algorithm, usage)
        sample.key["algorithm"] = algorithm
        for error in item_mistakes.find(items, None).values():
            raise OptionError(error["message"], remedies.read(error))
        return sample


def _check_issuer(issuer: object) -> None:
    if not issuer:
        raise OptionError("it has no issuer, but people need certificates; set keyops_issuer, or the entry's issuer")
    issuers.validate_issuer(issuer, f"{_SAMPLE_STEM}.key")


def _check_subject(subject: object) -> None:
    if not isinstance(subject, Mapping):
        raise OptionError("subject: it must be a dictionary of further attributes, like {O: Example}")
    for attribute in subjects.read(dict(subject)):
        if attribute.oid.dotted_string in _PERSONAL_ATTRIBUTES:
            raise OptionError("subject: the name and the addresses come from keyops_people; remove CN and emailAddress")


def _check_algorithm(algorithm: str, usage: str) -> None:
    algorithms.check_can_generate(algorithm, usage)
    if algorithms.can_only_agree(algorithm):
        raise OptionError(f"algorithm: few programs can import {algorithm} from PKCS#12; choose another, like ec-p256")


def _build_entry(options: Mapping[str, Any], sample: Sample, position: int) -> KeyEntry:
    request = sample.request
    usage = str(sample.key["usage"])
    oids = usages.list_extended_key_usages(usage, request["extended_key_usage"])
    for name in _SERVER_PURPOSES:
        if usages.EXTENDED_KEY_USAGES[name] in oids:
            raise OptionError(f"a key for {name} is a server's, not a person's; declare it in keyops_keys")

    fingerprints = {}
    for algorithm in algorithms.ALGORITHMS:
        shape = [usage, algorithm, sorted(oids), request["extensions"], request["subject"]]
        fingerprints[algorithm] = canonical.hash_bytes(json.dumps(shape, sort_keys=True, default=str).encode())
    name = _choose_name(usage, oids, "purpose" in options)
    chosen = str(sample.key["algorithm"])
    return KeyEntry(
        name,
        usage,
        oids,
        fingerprints[chosen],
        position,
        {**options, "algorithm": chosen},
        tuple(fingerprints.values()),
    )


def _choose_name(usage: str, oids: Sequence[str], has_purpose: bool) -> str:
    """Return the name of the entry's purpose, also if it is spelled out, or else its usage and extended key usages."""
    for purpose, profile in PROFILES.items():
        if usage not in profile.usages:
            continue
        own_oid = profile.extended_key_usage[1]
        if own_oid in oids and (has_purpose or len(oids) == 1):
            return purpose

    name = "-".join([usage, *sorted(_PURPOSE_NAMES.get(oid, oid) for oid in oids)])
    if len(name) > _MAX_NAME_LENGTH:
        return f"{usage}-{canonical.hash_bytes(name.encode())[:16]}"
    return name


def _build_item(options: Mapping[str, Any], row: Row, paths: KeyPaths, upn: str = "") -> dict[str, Any]:
    """Return a person's item. Its subject is a dictionary, in which no character of a name has a meaning."""
    shared = copy.deepcopy(options["request"])
    subject = {**shared.get("subject", {}), **_build_personal_subject(row)}
    names = [f"email:{address}" for address in row.written_addresses or row.addresses]
    if upn:
        names.append(f"UPN:{upn}")
    request = {**shared, "path": paths.csr, "subject": subject, "subject_alt_name": names}
    return {**options, "key": paths.key, "certificate": paths.certificate, "key_owner": row.id, "request": request}


def _build_personal_subject(row: Row) -> dict[str, str]:
    addresses = row.written_addresses or row.addresses
    for text in (row.name, *addresses):
        if 0 < len(text.encode()) <= MAX_COMMON_NAME_BYTES:
            return {"CN": text}
    return {"emailAddress": addresses[0]}


def _relabel(message: str, label: str) -> str:
    """Return a message about the sample person's key as one about the entry."""
    text = message.removeprefix(f"{_SAMPLE_STEM}.key: ").replace(f"{_SAMPLE_STEM}.key", "this entry")
    return f"{label}: {text}"
