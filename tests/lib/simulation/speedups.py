# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remove the costs that would dominate a history, without changing any decision of the product."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterator
from unittest import mock

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import dsse, record
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import certificate_parts
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import pbes2
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import certificate_reading

#: Instead of 600,000, which would take longer than the rest of a step.
_PBKDF2_ITERATIONS = 1000
#: Every run of a history parses the same objects again. Add only pure functions with immutable results.
_CACHED_PARSERS = (
    (record, "parse"),
    (dsse, "_parse_envelope"),
    (certificate_reading, "_parse_certificate_or_csr"),
    (certificate_parts, "read"),
    (describe, "_format_distinguished_name"),
    (certificate_parts, "normalize_name"),
)


@contextlib.contextmanager
def install() -> Iterator[None]:
    """Apply the speedups for the duration of one history."""
    with contextlib.ExitStack() as stack:
        stack.enter_context(mock.patch.object(pbes2.encrypt, "__defaults__", (_PBKDF2_ITERATIONS,)))
        for module, name in _CACHED_PARSERS:
            cached = functools.cache(getattr(module, name))
            stack.enter_context(mock.patch.object(module, name, cached))
        yield
