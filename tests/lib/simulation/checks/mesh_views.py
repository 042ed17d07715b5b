# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the checks of a private CA read: chains, CRLs, and the verdicts of the members' services."""

from __future__ import annotations

import re

from cryptography import x509

from simulation import chain_verifier, pki
from simulation.checks.transition import Transition
from simulation.hosts import Host
from simulation.ledger import Key, State
from simulation.mesh import MEMBER_KEY, MEMBER_SERVICE

_CRL = re.compile(rb"-----BEGIN X509 CRL-----[^-]+-----END X509 CRL-----")


def read_loaded(state: State, member: Host, name: str) -> bytes:
    """Return what a member's service has read: the chain of a key, ``ca_file`` or ``crl_file``."""
    return state.files.get(str(member.manager.get_served_path(name)), b"")


def find_error(step: Transition, state: State, server: Host, chain: bytes) -> str | None:
    """Return why a member's service rejects a chain now, or None."""
    roots = read_loaded(state, server, "ca_file")
    crls = read_loaded(state, server, "crl_file")
    purpose = "any" if chain in step.ledger.people_chains.values() else "sslclient"
    return chain_verifier.find_error(chain, roots, crls, step.world.clock.now(), purpose)


def get_key(step: Transition, certificate: x509.Certificate) -> Key:
    """Return the key that a certificate certifies."""
    return step.ledger.keys[pki.compute_key_id(certificate.public_key())]


def list_keys(step: Transition, chain: bytes) -> list[Key]:
    """Return the keys of a chain's member, intermediate and root."""
    member, intermediate, *_others = x509.load_pem_x509_certificates(chain)
    return [get_key(step, member), get_key(step, intermediate), step.ledger.find_issuer(intermediate)]


def read_crls(content: bytes) -> list[x509.CertificateRevocationList]:
    """Return the PEM CRLs in a file."""
    return [x509.load_pem_x509_crl(block) for block in _CRL.findall(content)]


def has_new_trust_files(step: Transition, member: Host) -> bool:
    """Return whether a member's service has read other roots or CRLs during the run."""
    names = ("ca_file", "crl_file")
    return any(read_loaded(step.before, member, name) != read_loaded(step.after, member, name) for name in names)


def has_mismatched_certificate(step: Transition, member: Host) -> bool:
    """Return whether a member's certificate is another key's, so that its service cannot load any file."""
    item = member.items[MEMBER_KEY]
    chain = step.after.files.get(item["certificate"])
    key = step.after.find_key(item["key"])
    return bool(chain and key) and list_keys(step, chain)[0] is not key


def is_reached(step: Transition, member: Host) -> bool:
    """Return whether a real run has had the chance to update a member and its service, whatever its result."""
    is_obstructed = step.fault is not None and step.fault.has_struck and step.fault.detail != "ca"
    if step.run.check_mode or is_obstructed or step.run.limit not in (None, member.name):
        return False
    if "the task was refused, because the vault was rolled back" in step.outcome.message:
        return False
    return member.is_reachable and not member.manager.read(MEMBER_SERVICE).fault
