# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the issuers of a recovered certificate, because the archive has no CA certificates.

The sources are the host's issuers, its declared certificate files and the backups of replaced certificates. A source
is used only if it has the unexpired certificate that has issued the recovered one. Roots are left out.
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
from ..._base.formats import x509_loading
from ..._base.messages import Message
from ..._base.remedies import offer
from ..._pki.discovery import describe
from ..._pki.usage import certificate_reading
from ..._pki.usage.key_evidence import CertificateFacts
from ..._protocol.key_recovery import ChainSources
from ..certification import certificate_files, kept_chains


class ChainFinder:
    """The chains that a host knows. They are read once, and only if a certificate is written.

    Attributes:
        unreadable: A message for each file that could not be read.
    """

    def __init__(self, sources: ChainSources | None, state_dir: str) -> None:
        """Keep the sources, without reading them."""
        self.unreadable: list[Message] = []
        self._sources = sources or ChainSources(texts=[], paths=[])
        self._state_dir = state_dir

    def complete(self, leaf: bytes) -> list[bytes]:
        """Return a DER certificate, followed by the first known chain that verifies it."""
        for candidates in self._chains:
            chain = kept_chains.complete_chain([leaf], candidates)
            if len(chain) > 1:
                return chain
        return [leaf]

    def report_missing_chain(self, leaf: bytes, path: str) -> None:
        """Report a DER certificate that is restored to ``path``, if it may lack a chain."""
        description = describe.describe_certificate(certificate_reading.read_der(leaf, path))
        if description["self_signed"] or self._has_known_issuer(leaf):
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


def _is_intermediate(facts: CertificateFacts) -> bool:
    """Return whether a certificate is a CA's, and issued by another CA."""
    if not facts.is_authority:
        return False
    try:
        certificate = x509_loading.load_certificate(facts.der)
        with x509_loading.translate_errors():
            return certificate.subject != certificate.issuer
    except FormatError:  # such a certificate cannot verify another
        return False
