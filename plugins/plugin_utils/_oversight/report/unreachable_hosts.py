# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize the hosts that did not answer, and describe all of them in one line."""

from __future__ import annotations

import re
from collections.abc import Mapping

from ....module_utils._base.errors import HostError
from ....module_utils._base.formats.names import escape_controls, join_first
from ..._ansible.failures import Failure
from . import causes
from .failure_lines import shorten

#: In batches, an unreachable host has failed with a message that begins like this. A failure to reach another host,
#: such as a CA's, begins with what was not done.
_OPENING = "the host is unreachable: "
#: What Ansible and OpenSSH put before the reason.
_PREAMBLE = re.compile(r"^(Task failed: )?(.*? (via|over) ssh: ?)?(ssh: connect to host \S+ port \d+: )?")
#: A word that may be an address, a port or a host name.
_ADDRESS = re.compile(r"\d|\w\.\w")
_MAX_REASONS = 4
_MAX_REASON_LENGTH = 240
_MAX_NAMED_HOSTS = 5


def build_failure(reason: str) -> Failure:
    """Return the failure of a host that Ansible reports as unreachable, as a batch would have recorded it."""
    return Failure(_OPENING + reason, HostError.__name__)


def is_unreachable(failure: Failure) -> bool:
    """Return whether a host has failed because it did not answer."""
    return failure.error_class == HostError.__name__ and failure.message.startswith(_OPENING)


def identify_cause(host: str, failure: Failure) -> causes.Cause:
    """Return a cause that is the same for all hosts that are unreachable for the same reason."""
    words = [word for word in _read_reason(failure).split() if not _ADDRESS.search(word)]
    return causes.identify(failure.error_class, " ".join(words), host)


def format_line(failures: Mapping[str, Failure]) -> str:
    """Return the line for these hosts. The rarest reason comes first: a host that hangs, before many that are off."""
    groups = causes.group({host: identify_cause(host, failure) for host, failure in failures.items()})
    groups.sort(key=len)
    parts = []
    for hosts in groups[:_MAX_REASONS]:
        reason = shorten(_read_reason(failures[hosts[0]]), _MAX_REASON_LENGTH)
        parts.append(f"{join_first(hosts, _MAX_NAMED_HOSTS)} ({reason})")
    others = causes.interleave(groups[_MAX_REASONS:])
    if others:
        parts.append(f"{join_first(others, _MAX_NAMED_HOSTS)} (see above)")
    return escape_controls(f"{len(failures)} host(s) UNREACHABLE: {'; '.join(parts)}")


def _read_reason(failure: Failure) -> str:
    reason = _PREAMBLE.sub("", failure.message.removeprefix(_OPENING))
    return " ".join(reason.split()) or "see above"
