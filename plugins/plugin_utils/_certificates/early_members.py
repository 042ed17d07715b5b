# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the members that an earlier batch has given a CA's root and CRL, before the run replaced that CA's key."""

from __future__ import annotations

from ...module_utils._base import messages
from ...module_utils._base.formats.names import escape_controls, join_first
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from .._ansible import run_notes
from . import ca_lineages

_MAX_NAMED_HOSTS = 5


def note(member: str, ca_host: str, certificate: str) -> None:
    """Note that a member's batch ends before that of the CA with this certificate file begins."""
    run_notes.add(_name_topic(ca_host, certificate), member)


def report(ca_host: str, key: str, certificate: str) -> None:
    """Report a problem if this key, which was just replaced, is that of a CA with such members."""
    members = sorted(run_notes.read(_name_topic(ca_host, certificate)))
    if members:
        names = join_first(members, _MAX_NAMED_HOSTS)
        cause = f"{key}: the CA has a new key, which its members in earlier batches do not know yet: {names}"
        remedy = offer("Run this again", "repeat") + ". To avoid this, list the CA's host first in keyops_hosts"
        messages.report(Message("ca-after-its-members", escape_controls(cause), remedy, key.partition("?")[0]))


def _name_topic(ca_host: str, certificate: str) -> str:
    return f"members before {ca_lineages.name_ca(ca_host, certificate)}"
