# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the entries of ``keyops_trusted_roots`` that are on the controller. Only certificates leave a listed file."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping

from ...module_utils._base.errors import FormatError, KeyopsError, OptionError
from ...module_utils._base.formats import x509_loading
from ...module_utils._base.fs import safe_files
from ...module_utils._pki.ca import ca_replies, crl_sets, trusted_cas
from ...module_utils._pki.keys import pem, root_certificates
from .._ansible import controller_paths, named_hosts
from .replacements import TrustedRoots


def read_known(read_variable: Callable[[], object]) -> TrustedRoots:
    """Return the trusted roots that the controller can read without a call to a host.

    A mistake in the variable must not stop a renewal. The trust files and the playbook validate report it.
    """
    try:
        value = read_variable() or []
    except KeyopsError:
        return TrustedRoots()
    roots: list[str] = []
    has_remote_cas = False
    for entry in value if isinstance(value, (list, tuple)) else [value]:
        if isinstance(entry, Mapping) and entry.get("host") and not named_hosts.is_controller(entry["host"]):
            has_remote_cas = True
            continue
        with contextlib.suppress(KeyopsError):
            roots += read_roots(entry.get("certificate") if isinstance(entry, Mapping) else entry)
    return TrustedRoots(tuple(roots), has_remote_cas)


def read_roots(entry: object) -> list[str]:
    """Return, in PEM, the CA certificates of an entry that is a file or PEM text."""
    roots = []
    for facts in ca_replies.parse(read_content(entry), "its content"):
        certificate = x509_loading.load_certificate(facts.der)
        if not facts.is_authority and not root_certificates.is_root(facts.der):
            raise FormatError(f"{trusted_cas.describe(certificate)} is not a CA")
        roots.append(trusted_cas.encode(certificate))
    return roots


def read_content(entry: object) -> bytes:
    """Return the content of an entry that is a file on the controller or PEM text."""
    if isinstance(entry, str) and pem.looks_like_pem(entry):
        return pem.normalize_text(entry)
    if not isinstance(entry, str) or not entry or "\n" in entry or "://" in entry:
        raise OptionError("it is neither a path nor PEM text")
    return safe_files.read_file(controller_paths.resolve(entry), crl_sets.MAX_FILE_SIZE, follow_links=True)
