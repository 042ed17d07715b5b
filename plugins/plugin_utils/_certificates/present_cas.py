# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer which key, expiry and revocations a CA on another host has: by its replies in this run, or by the vault."""

from __future__ import annotations

import json
from typing import NamedTuple, TypedDict

from .._ansible import run_notes
from .._state.ledger.entries.ca_copies import CaCopy
from .._state.vault.contract import Vault
from . import absent_cas, ca_lineages, reported_chains


class CaLocation(TypedDict, total=False):
    """The settings of the issuer ``authority`` that locate a CA. Their values are not validated yet."""

    host: object
    key: object
    certificate: object


class PresentCa(NamedTuple):
    """The authority key identifier of a CA's new certificates, and the earliest expiry in its chain."""

    ca_id: str
    not_after: str


def announce(host: str, copy: CaCopy) -> None:
    """Note what a CA's host has reported, for the rest of the run. This also works in check mode."""
    topic = _name_topic(host, copy.path)
    number = len(run_notes.read(topic))
    run_notes.add(topic, json.dumps([number, copy.id, copy.not_after]))
    reported_chains.add(ca_lineages.name_ca(host, copy.path), copy.certificate)


def read_announced(settings: CaLocation) -> PresentCa | None:
    """Return the last report in this run of the CA with these settings of ``authority``."""
    topic = _name_topic(_get_host(settings), str(settings["certificate"]))
    notes = [json.loads(note) for note in run_notes.read(topic)]
    if not notes:
        return None
    _number, ca_id, not_after = max(notes)
    return PresentCa(ca_id, not_after)


def read(vault: Vault | None, settings: CaLocation) -> PresentCa | None:
    """Return the latest that is known of that CA."""
    announced = read_announced(settings)
    if announced:
        return announced
    copy = absent_cas.read_copy(vault, _get_host(settings), str(settings["key"]))
    return PresentCa(copy.id, copy.not_after) if copy else None


def announce_revoked_keys(host: str, certificate: str, reported: object) -> None:
    """Note a CA's result ``revoked_keys``, if it has one, for the rest of the run."""
    if reported and isinstance(reported, dict):
        revoked = {serial: str(key_id) for serial, key_id in reported.items()}
        run_notes.add(f"revoked by {_name_topic(host, certificate)}", json.dumps(revoked))


def read_revoked_keys(settings: CaLocation) -> dict[str, str]:
    """Return, by serial number, the key IDs of the certificates that this CA has reported as revoked in this run."""
    topic = _name_topic(_get_host(settings), str(settings["certificate"]))
    revoked: dict[str, str] = {}
    for note in run_notes.read(f"revoked by {topic}"):
        revoked.update(json.loads(note))
    return revoked


def _get_host(settings: CaLocation) -> str:
    return str(settings.get("host") or "localhost")


def _name_topic(host: str, certificate: str) -> str:
    return f"present CA {ca_lineages.name_ca(host, certificate)}"
