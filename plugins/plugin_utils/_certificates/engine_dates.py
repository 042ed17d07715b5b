# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ask the PKI engines of the vault's own server when their CAs and CRLs expire, for the status.

An engine renews its CRL on its own, so recorded dates would soon be wrong. Runs therefore record only the mounts of
their issuers. The two endpoints are public, so no duty needs a further right.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import TYPE_CHECKING

from ...module_utils._base import messages
from ...module_utils._base.errors import KeyopsError, VaultError, record_missing_library
from ...module_utils._base.formats import times
from ...module_utils._base.messages import Message
from ...module_utils._base.playbook_names import APPLY
from ...module_utils._pki.ca import crl_dates
from ...module_utils._pki.ca.authority import CertificateAuthority, get_utc_time
from ...module_utils._protocol.revoked_certificates import CaDates
from .._state.ledger.entries import engine_mounts
from .._state.vault.contract import Vault

if TYPE_CHECKING:
    from .._state.vault.servers.server import Server

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

#: A recorded mount is an unverified claim that becomes part of a URL and of a printed command.
_MOUNT = re.compile(r"\w[\w.-]*(?:/\w[\w.-]*)*", re.ASCII)


def record_mounts(vault: Vault | None, mounts: Collection[str]) -> None:
    """Add these mounts to the recorded ones, if the vault is a server. Warn if that fails."""
    if vault is None or not mounts or not hasattr(vault, "server"):
        return
    try:
        engine_mounts.add(vault, mounts)
    except VaultError as error:
        cause = f"the status may lack a PKI engine until {APPLY.playbook} records it: {error.cause}"
        messages.report(Message("unrecorded-pki-engine", cause, error.remedy))


def read_all(vault: Vault) -> dict[str, CaDates]:
    """Return, by mount, the dates of the default issuer of each recorded engine that the server has."""
    if not hasattr(vault, "server"):
        return {}
    found = {}
    for mount in engine_mounts.read(vault):
        dates = _read_dates(vault.server, mount) if _MOUNT.fullmatch(mount) else None
        if dates:
            found[mount] = dates
    return found


def _read_dates(server: Server, mount: str) -> CaDates | None:
    """Return None for an engine that is on another server or unusable; the status shows its CA as not seen."""
    chain = _fetch_pem(server, f"{mount}/cert/ca_chain")
    if not chain:
        return None
    crl_pem = _fetch_pem(server, f"{mount}/cert/crl")
    try:
        ca = CertificateAuthority(chain)
        crl = x509.load_pem_x509_crl(crl_pem) if crl_pem else None
    except KeyopsError, ValueError:
        return None
    dates = crl_dates.describe_without_crl(ca)
    if crl is not None:
        dates["this_update"] = times.format_time(get_utc_time(crl, "last_update"))
        dates["next_update"] = times.format_time(get_utc_time(crl, "next_update"))
    return dates


def _fetch_pem(server: Server, path: str) -> bytes:
    response = server.submit("get", path, None)
    data = response.body.get("data") if response.status == 200 else None
    return str(data.get("certificate") or "").encode() if isinstance(data, dict) else b""
