# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rules for ``through_memory`` that need no device."""

import pytest
from plays import host_side

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.archiving import presealed_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.request_statement import (
    NO_UNWRAPPING,
    RecoveryRequest,
)

URI = "pkcs11:token=ops;object=mail?module-path=/missing/library.so"
KEY_ID = "ab" * 32


@pytest.mark.parametrize(
    "options",
    [
        {"usage": "signature"},
        {"usage": "authentication"},
        {"usage": "certificate_signing"},
        {"usage": "key_transport", "archive": "never"},
        {"usage": "key_transport", "key": "/missing/mail.key", "pin": None},
    ],
)
def test_only_a_token_key_to_archive_passes_through_memory(tmp_path, options):
    item = {"key": URI, "pin": "a test PIN", "through_memory": True, **options}
    with pytest.raises(OptionError, match="through_memory"):
        host_side.run_flow("private_key", keys=[item], state_dir=str(tmp_path))


def test_agents_treat_an_import_like_a_recovery_into_a_file():
    times = ("2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z")
    request = RecoveryRequest(
        "0" * 32, (KEY_ID,), "anna", "mail1", "lost", *times, b"k", b"c", (URI,), b"", NO_UNWRAPPING
    )
    parsed = RecoveryRequest.parse(request.dump())
    assert parsed.is_for_import(KEY_ID)
    assert not parsed.is_for_token(KEY_ID)


def test_damaged_ciphertext_is_not_relayed(tmp_path):
    key = presealed_keys.PresealedKey(URI, "", [], {"key_id": KEY_ID, "message": "AAAA"})
    presealed_keys.write(str(tmp_path), key)
    assert presealed_keys.read(str(tmp_path), KEY_ID) == key
    (path,) = tmp_path.glob("presealed/*")
    path.write_text(path.read_text().replace("AAAA", "AAAB"))
    with pytest.raises(StateError, match="damaged"):
        presealed_keys.read(str(tmp_path), KEY_ID)
