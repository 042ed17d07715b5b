# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the issuers of a recovered certificate, because an archive record has no CA certificates.

The first sources are the host's issuers, its declared certificate files and the backups of replaced certificates. One
is used only if it has the unexpired certificate that has issued the recovered one. If they lack the issuer, the chain
is built from the CA certificates in the vault. Those are unsigned notes, so each must have signed the one before it.

Roots are left out, so that no source can make one trusted by a program that reads the file.
A certificate that stays alone gets a warning, unless it is self-signed or a root in the sources has issued it.
"""

from __future__ import annotations

import glob
import itertools
import os
from collections.abc import Iterator, Sequence
from functools import cached_property

from ..._base import messages
from ..._base.errors import FileError, FormatError, KeyopsError
from ..._base.formats import canonical, x509_loading
from ..._base.messages import Message
from ..._base.remedies import offer
from ..._pki.ca import ca_replies
from ..._pki.discovery import describe
from ..._pki.keys import certificate_signature, identity, root_certificates
from ..._pki.usage import certificate_reading, directory_certificates
from ..._pki.usage.key_evidence import CertificateFacts
from ..._protocol.key_recovery import ChainSources
from ..certification import certificate_files, kept_chains
from ..pkcs12 import key_certificates


class ChainFinder:
    """The certificates that a host and the vault have. Each source is read once, and only if it is needed.

    Attributes:
        unreadable: A message for each file that could not be read.
    """

    def __init__(self, sources: ChainSources | None, state_dir: str, from_vault: Sequence[str] = ()) -> None:
        """Keep the sources, without reading them. ``from_vault`` has the vault's CA certificates in base64."""
        self.unreadable: list[Message] = []
        self._sources = sources or ChainSources(texts=[], paths=[])
        self._state_dir = state_dir
        self._from_vault = from_vault
        self._by_directory: dict[str, set[bytes]] = {}

    def list_existing(self, directory: str) -> set[bytes]:
        """Return the DER certificates in the files of a key's directory, which need not exist."""
        if directory not in self._by_directory:
            found = directory_certificates.search((), [directory]).certificates if os.path.isdir(directory) else ()
            self._by_directory[directory] = {facts.der for facts in found}
        return self._by_directory[directory]

    def complete(self, leaf: bytes) -> list[bytes]:
        """Return a DER certificate, followed by the first known chain that verifies it."""
        if not key_certificates.parse_all([leaf]):  # a record may have a malformed one
            return [leaf]
        for candidates in self._chains:
            chain = kept_chains.complete_chain([leaf], candidates)
            if len(chain) > 1:
                return chain
        if self._has_known_issuer(leaf):  # it is a root
            return [leaf]
        return [leaf, *(facts.der for facts in self._find_in_vault(leaf) if _is_intermediate(facts))]

    def report_missing_chain(self, leaf: bytes, path: str) -> None:
        """Report a DER certificate that is restored to ``path``, if it may lack a chain."""
        if not key_certificates.parse_all([leaf]):  # no chain would make it usable
            return
        description = describe.describe_certificate(certificate_reading.read_der(leaf, path))
        if description["self_signed"] or self._has_known_issuer(leaf) or self._find_in_vault(leaf):
            return
        cause = (
            f"{path}: the certificate is restored without a chain, because the certificate of its issuer "
            f"{description['issuer']} was not found"
        )
        add = offer("add its certificate and chain to this file, after the leaf", "update_chain", path=path)
        remedy = "Unless the issuer is a root, " + add + ", and reload its services"
        messages.report(Message("restored-without-chain", cause, remedy, place=path))

    def _has_known_issuer(self, leaf: bytes) -> bool:
        """Return whether a root or an intermediate CA in the sources has issued a DER certificate."""
        authorities = [facts.der for facts in itertools.chain(*self._certificates) if facts.is_authority]
        return len(kept_chains.complete_chain([leaf], authorities)) > 1

    def _find_in_vault(self, leaf: bytes) -> list[CertificateFacts]:
        """Return the vault's certificates of the CAs above a DER certificate, up to the first root or missing one."""
        chain: list[CertificateFacts] = []
        unused = self._vault_cas
        if unused and not kept_chains.has_expired(leaf):
            unused = [ca for ca in unused if not kept_chains.has_expired(ca.der)]  # clients would reject the chain
        while issuers := [ca for ca in unused if _has_signed(ca, chain[-1].der if chain else leaf)]:
            issuer = min(issuers, key=lambda ca: (_is_intermediate(ca), kept_chains.has_expired(ca.der)))
            chain.append(issuer)
            if not _is_intermediate(issuer):
                break
            unused = [ca for ca in unused if ca.key_id != issuer.key_id]
        return chain

    @cached_property
    def _vault_cas(self) -> list[CertificateFacts]:
        """The well-formed CA certificates from the vault."""
        parsed = key_certificates.parse_all(map(canonical.decode_base64, self._from_vault))
        return [facts for facts in parsed if facts.is_authority]

    @cached_property
    def _certificates(self) -> list[Sequence[CertificateFacts]]:
        """The certificates of each source."""
        return list(self._read_sources())

    @cached_property
    def _chains(self) -> list[tuple[bytes, ...]]:
        """The distinct sequences of intermediate CA certificates in the sources."""
        chains = [tuple(facts.der for facts in found if _is_intermediate(facts)) for found in self._certificates]
        return list(dict.fromkeys(chains))

    def _read_sources(self) -> Iterator[Sequence[CertificateFacts]]:
        for text in filter(None, self._sources["texts"]):
            yield certificate_reading.parse(text.encode(), "a CA's certificate")
        backups = glob.glob(os.path.join(glob.escape(self._state_dir), "certificates", "*.pem"))
        for path in filter(os.path.isabs, [*self._sources["paths"], *sorted(backups)]):
            try:
                file = certificate_files.read(path)
            except FileError as error:
                self.unreadable.append(describe_unreadable_source(error, path))
                continue
            if file:
                yield file.certificates


def describe_unreadable_source(error: KeyopsError, path: str = "") -> Message:
    """Return the message for a source of chains that cannot be read."""
    cause = f"a restored certificate may lack its chain: {error.cause}"
    return Message("chain-source-unreadable", cause, error.remedy, place=path)


def _has_signed(issuer: CertificateFacts, certificate: bytes) -> bool:
    """Return whether a DER certificate names this issuer, and is proven to be signed with its key."""
    subject, _above = ca_replies.hash_names(issuer.der)
    _own, named_issuer = ca_replies.hash_names(certificate)
    if subject != named_issuer:
        return False
    return certificate_signature.is_issued_with(certificate, identity.public_key_of_certificate(issuer.der))


def _is_intermediate(facts: CertificateFacts) -> bool:
    """Return whether a certificate is a CA's, and no root."""
    if not facts.is_authority:
        return False
    try:
        x509_loading.load_certificate(facts.der)
        return not root_certificates.is_root(facts.der)
    except FormatError:  # such a certificate cannot verify another
        return False
