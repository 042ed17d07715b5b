# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes keys on a SoftHSM token that can neither wrap keys nor sign with RSASSA-PSS."""

from __future__ import annotations

from pathlib import Path

from faults.durable_steps import run_until_step
from hsm import token_scene
from recording import Fleet

from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens import memory_keys

MECHANISMS = (
    "CKM_EC_KEY_PAIR_GEN",
    "CKM_ECDSA",
    "CKM_ECDH1_DERIVE",
    "CKM_RSA_PKCS_KEY_PAIR_GEN",
    "CKM_RSA_PKCS",
    "CKM_RSA_PKCS_OAEP",
    "CKM_SHA256_RSA_PKCS",
)


class TokenFleet(Fleet):
    """The host mail1 with an empty token and one item."""

    def __init__(self, name: str, label: str, usage: str, **options: object) -> None:
        super().__init__(name)
        self.token = token_scene.Host(self.scene, "mail1", ("ops",))
        with Path(self.token.store.environment["SOFTHSM2_CONF"]).open("a") as configuration:
            configuration.write(f"slots.mechanisms = {','.join(MECHANISMS)}\n")
        self.token_environments["mail1"] = self.token.store.environment
        self.add_key(self.add_host("mail1"), label, usage, **self.token.key(label), **options)

    def finish(self, **facts: object) -> None:
        super().finish(pin=self.token.pin, **facts)


def write_presealed_key() -> None:
    """Kill a run when it has imported a key, and before it archives it."""
    fleet = TokenFleet("presealed", "mail", "key_agreement", through_memory=True)
    assert run_until_step(lambda: fleet.play("provision"), 1, [(memory_keys, "import_key")]).was_killed
    (presealed,) = fleet.directory.glob("mail1/state/presealed/*.json")
    fleet.finish(key_id=presealed.stem)


def write_import_request() -> None:
    """Lose a key, and approve a request to import it into the token."""
    fleet = TokenFleet("import-request", "mail", "key_agreement", through_memory=True)
    fleet.play("provision")
    (key_id,) = fleet.list_archived_keys()
    assert fleet.token.remove("mail", "ops")
    item = fleet.token.key("mail", key_id=key_id)
    request_id = fleet.scene.ask(fleet.token.machine, [], keys=[{**item, "through_memory": True}])
    fleet.approve(request_id, "mail1")
    fleet.finish(key_id=key_id, request_id=request_id, item=item)


def write_pkcs1_proof() -> None:
    """Register an RSA signing key, whose proof has PKCS #1 v1.5 padding."""
    fleet = TokenFleet("pkcs1-proof", "www", "authentication", algorithm="rsa-2048")
    fleet.play("provision")
    fleet.finish()


def main() -> None:
    write_presealed_key()
    write_import_request()
    write_pkcs1_proof()


if __name__ == "__main__":
    main()
