# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer what a run knows of the hosts that have a key or depend on a CA. What is not known is not absent.

A job slice, another inventory with the same vault, a renamed host and a deleted host all look the same: the vault knows
a host that the inventory lacks. Only a retirement shows that a host is gone. So every decision that drops trust or
splits a key takes its hosts from the vault, passes them to ``classify``, and handles the unknown ones:

- A member keeps a root or CRL until their certificates expire (ca_dependence.py).
- A due CRL that only they use causes a warning (certificates_in_use.py).
- A shared decryption key in a file is kept, and only its certificate is renewed (holders.py).
- A key on a token is neither replaced nor removed, because they would lose it too (token_removal.py).
- A theft or a departure fails if they have one of its keys (unsearched_holders.py).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.remedies import Remedy, list_steps, offer
from ..vault.contract import Vault
from . import standing
from .entries import key_notes
from .standing import HostState

SLICING_ADVICE = "If the cause is job slicing, give each job the whole inventory and a limit instead"
_MAX_NAMED_HOSTS = 10


@dataclass(frozen=True)
class RunHosts:
    """The hosts that a run knows without the vault.

    Attributes:
        inventory: All hosts of the inventory, whatever ``--limit`` selects.
        seen: The hosts that have answered the task. The inventory need not have them, as with ``localhost``.
    """

    inventory: Collection[str]
    seen: Collection[str] = ()

    def list_names(self) -> list[str]:
        """Return each of these hosts once."""
        return list(dict.fromkeys([*self.inventory, *self.seen]))


@dataclass(frozen=True)
class Presence:
    """Some hosts that the vault names. Each is in exactly one set.

    Attributes:
        seen: They have answered in this run.
        noted: The inventory has them, and the vault has what an earlier run saw.
        gone: They are retired.
        unknown: They are neither retired nor in the inventory, and may be in service.
    """

    seen: frozenset[str]
    noted: frozenset[str]
    gone: frozenset[str]
    unknown: frozenset[str]

    @property
    def known(self) -> frozenset[str]:
        """The hosts that are seen or noted."""
        return self.seen | self.noted


def classify(states: Mapping[str, HostState], run: RunHosts) -> Presence:
    """Return what a run knows of each host that has one of these states."""
    gone = frozenset(host for host, state in states.items() if state.is_retired)
    remaining = frozenset(states) - gone
    seen = remaining.intersection(run.seen)
    noted = remaining.intersection(run.inventory) - seen
    return Presence(seen, noted, gone, unknown=remaining - seen - noted)


def read(vault: Vault, hosts: Collection[str], run: RunHosts) -> Presence:
    """Read the states of these hosts, and classify them."""
    return classify(standing.read_hosts(vault, hosts), run)


def find_unknown_with_certificates(vault: Vault, run: RunHosts) -> frozenset[str]:
    """Return the unknown hosts that have ever had a certificate. This lists all stored certificates."""
    listed = ["", *run.list_names()]  # a certificate that an operator has supplied has no host
    others = key_notes.CertificateIndex(vault).find_other_hosts(listed)
    return read(vault, others, run).unknown


def explain_unknown(hosts: Collection[str], consequence: str) -> tuple[str, Remedy]:
    """Return the cause and the remedy of a message that names the ``consequence`` of unknown hosts.

    The remedy has no whole command: retiring a host of another slice would revoke certificates that are in use.
    """
    names = sorted(hosts)
    listed = escape_controls(join_first(names, _MAX_NAMED_HOSTS))
    text = f"run retire_host for {listed} with the whole inventory and keyops_host_is_gone=true"
    steps = list_steps(offer(text, "retire_if_gone", host=name) for name in names[:_MAX_NAMED_HOSTS])
    return (
        f"The inventory lacks {listed}, which may still be in service. {consequence}",
        Remedy(f"{SLICING_ADVICE}. Only if no host has such a name any longer, {text}", tuple(steps)),
    )
