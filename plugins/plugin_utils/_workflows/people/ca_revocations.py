# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Learn from the records of the user's own CAs which of people's certificates are revoked.

The vault lacks a revocation after a restore, or if the task that made it had no vault. A CA on another host reports
when it is asked for its CRL, and the role then plans again if that concerns a key.
"""

from __future__ import annotations

from dataclasses import replace

from ....module_utils._base import messages
from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.messages import Message
from ..._ansible.managed_host import ManagedHost
from ..._certificates.issuer_kinds import registry
from ..._certificates.issuer_kinds.issuer import Issuer
from ..._state.ledger import records, unexpired_certificates
from ..._state.ledger.entries import reported_revocations
from ..._state.ledger.people import People
from .people_run import PeopleRun, Settings


def record(host: ManagedHost, settings: Settings, people: People) -> People:
    """Note the revocations that the vault lacks, except in check mode, and return the people with them."""
    revoked: set[tuple[str, str]] = set()
    for issuer in _list_issuers(settings):
        try:
            revoked.update(issuer.read_revoked_keys(host.playbook_dir).items())
        except KeyopsError as error:
            cause = f"the address book was not compared with a CA's revocations: {error.cause}"
            place = str(issuer.settings["certificate"])
            messages.report(Message("address-book-not-compared", cause, error.remedy, place))

    digests = _list_unrevoked(people)
    key_ids = {key_id for _serial, key_id in revoked if key_id in digests}
    if not key_ids:
        return people

    found = set()
    for certificate in unexpired_certificates.read(
        host.required_vault, records.read_valid(host.required_vault, key_ids), key_ids
    ):
        serial = str(certificate.serial)
        if certificate.digest == digests[certificate.key_id] and (serial, certificate.key_id) in revoked:
            found.add(certificate.key_id)
    if not host.check_mode:
        reported_revocations.record(host.vault, [digests[key_id] for key_id in found])
    return replace(people, revoked=people.revoked | found)


def list_assumed_valid(run: PeopleRun) -> list[str]:
    """Return the IDs of the keys whose revocation would change the plan, if only an errand can ask an issuer."""
    if not any(issuer.needs_crl_task() for issuer in _list_issuers(run.settings)):
        return []
    return sorted(_list_unrevoked(run.observed.people))


def _list_issuers(settings: Settings) -> list[Issuer]:
    distinct = []
    for entry in settings.entries.values():
        issuer = entry.get_issuer(settings.issuer)
        if issuer not in distinct:
            distinct.append(issuer)
    return [registry.load(issuer) for issuer in distinct]


def _list_unrevoked(people: People) -> dict[str, str]:
    """Return, by key ID, the digests of the current and published certificates that are not revoked or about to be."""
    digests = {}
    for person in people.by_id.values():
        if person.normalized_id in people.departed:
            continue
        ending = {revocation.key_id for revocation in person.revocations}
        for latest in (person.find_current(), person.find_taken(), person.find_importable()):
            digests.update({key.key_id: key.digest for _delivery, key in latest.values() if key.key_id not in ending})
    return {key_id: digest for key_id, digest in digests.items() if key_id not in people.revoked}
