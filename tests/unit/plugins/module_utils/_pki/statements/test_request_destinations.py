# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Only ``pkcs11:`` in lower case denotes a token in a signed recovery request, as in every release."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError, RequestMismatch
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.release.pending_requests import PendingRecovery
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.recovery import in_memory_recovery
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.request_statement import RecoveryRequest

FIRST, SECOND = "1" * 64, "2" * 64
LOWER = "pkcs11:token=Ops?module-path=/lib/token.so"
UPPER = "PKCS11:token=Ops?module-path=/lib/token.so"


def parse(places: tuple[str, str], token_key: bytes = b"") -> RecoveryRequest:
    times = ("2030-01-01T00:00:00Z", "2030-01-02T00:00:00Z")
    token = (token_key, "sha256" if token_key else "")
    request = RecoveryRequest("0" * 32, (FIRST, SECOND), "anna", "mail1", "lost", *times, b"1", b"2", places, *token)
    return RecoveryRequest.parse(request.dump())


def test_upper_case_alone_allows_no_token_key() -> None:
    """Earlier releases wrote this for such a destination, and no reader accepted it."""
    with pytest.raises(FormatError, match="ephemeral key"):
        parse((UPPER, ""), b"token")
    assert not parse((UPPER, "")).is_for_token(FIRST)


def test_upper_case_denotes_no_token_next_to_one() -> None:
    request = parse((UPPER, LOWER), b"token")
    assert (request.is_for_token(FIRST), request.is_for_token(SECOND)) == (False, True)


@pytest.mark.parametrize("requested", [LOWER, UPPER])
def test_a_host_recovers_only_into_the_named_token(requested: str) -> None:
    pending = PendingRecovery("3" * 64, parse((requested, LOWER), b"token"), b"", b"")
    for location in (LOWER, UPPER):
        in_memory_recovery.require_requested_locations(pending, [{"key_id": FIRST, "key": location}])
    for location in ("/keys/mail.key", LOWER.lower()):
        with pytest.raises(RequestMismatch):
            in_memory_recovery.require_requested_locations(pending, [{"key_id": FIRST, "key": location}])
