# SPDX-License-Identifier: GPL-3.0-or-later

"""A host records that its services have a new key only if the key's option ``verify`` succeeds."""

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import (
    served_keys,
    served_notes,
    service_checks,
)


@pytest.mark.parametrize(("command", "is_served"), [("true", True), ("false", False)])
def test_a_new_key_is_recorded_as_served_only_if_verify_succeeds(tmp_path, command, is_served):
    path = tmp_path / "www.key"
    key = ec.generate_private_key(ec.SECP256R1())
    path.write_bytes(
        key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    verify = {"command": [command], "port": None, "timeout": 10 if is_served else 0}
    item = {"key": str(path), "passphrase": None, "certificate": None, "usage": "key_agreement", "verify": verify}
    state_dir = str(tmp_path / "state")
    served_notes.write(state_dir, item["key"], served_notes.ServedNote("old key", "old version", pending=True))
    version = served_keys.read(item, state_dir).version
    confirmation = {"version": version, "verify": True, "is_stopped": False, "succeeded": True, "open_actions": {}}

    (row,) = service_checks.confirm([item], {item["key"]: confirmation}, None, state_dir)

    note = served_notes.read(state_dir, item["key"])
    assert (row["problem"] is None) == is_served
    assert (note.version, note.pending) == ((version, False) if is_served else ("old version", True))
