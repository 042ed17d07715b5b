# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host with one declared key on a SoftHSM token. The real actions run in this process; pkcs11-tool is the witness."""

from __future__ import annotations

import functools
import re
from pathlib import Path

from guarded.bench import Bench
from plays import host_side, story
from plays.problem_ends import CallVerdict

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from hsm import token_scene


@functools.cache
def _create_agents(directory: Path) -> list[story.Agent]:
    return token_scene.create_wrapping_agents(directory, ("anna", "ben"))


class TokenSite(Bench):
    """The host ``mail1``, whose ``item`` is the key ``mail`` on the token ``ops``."""

    def __init__(self, directory: Path, usage: str = "key_agreement", **options: object) -> None:
        super().__init__(directory)
        self.scene = story.Scene(directory, _create_agents(directory.parent / "wrapping-agents"))
        self.use_token()
        algorithm = "rsa-2048" if usage == "key_transport" else "ec-p256"
        self.item = self.declare_certified(**self.token.key("mail"), usage=usage, algorithm=algorithm, **options)
        del self.item["request"]["extended_key_usage"]
        self.create_vault()

    @property
    def archiving(self) -> dict:
        return {"key_owner": "owner", "recovery_groups": self.scene.groups()}

    @property
    def issuer(self) -> dict:
        return {"authority": {**super().issuer["authority"], "days": 90}}

    def provision(self, **options: object) -> dict:
        return self.succeed("provision", keys=[self.item], issuer=self.issuer, **self.archiving, **options)

    def apply(self, variables: dict) -> CallVerdict:
        """Apply the item with these variables of the host, and return how the run would end."""
        return self.judge("apply", {"keys": [self.item], "issuer": self.issuer, **self.archiving}, variables)

    def rotate(self, key_id: str) -> dict:
        """Replace the key with this ID, if it is still in use."""
        return self.succeed("rotate", keys=[self.item], issuer=self.issuer, key_ids=[key_id], **self.archiving)

    def renew(self, **options: object) -> dict:
        """Order a new certificate for the key in use."""
        (item,) = key_options([self.item], "key_certificate", self.issuer)
        return self.run("key_certificate", {"keys": [{**item, "renew": True, **options}]})

    def request(self, key_id: str) -> dict:
        """Request a key's recovery to the item's location, with the options that the role recovery passes."""
        return self.succeed(
            "recovery_request",
            keys=[{"key_id": key_id, "key": self.item["key"]}],
            pins_from=key_options([self.item], "recovery_request"),
            key_owner="owner",
            reason="a test",
            **self.scene.requester(self.host),
        )

    def recover(self, key_id: str) -> dict:
        """Request, approve and recover a key."""
        request_id = self.request(key_id)["request_id"]
        for agent in self.scene.agents:
            agent.approve(self.vault_path, request_id, "owner")
        (item,) = key_options([self.item], "key_recovery")
        return self.succeed("key_recovery", request_id=request_id, keys=[{**item, "key_id": key_id}])

    def list_objects(self, kind: str, field: str) -> list[tuple[str, str]]:
        """Return the label and one other field of each object of a kind, as pkcs11-tool prints them."""
        listing = self.token.tool("--list-objects", "--type", kind)
        labels = re.findall(r"^  label: +(.*)", listing, re.MULTILINE)
        return sorted(zip(labels, re.findall(rf"^  {field}: +(.*)", listing, re.MULTILINE), strict=True))

    def has_current_certificate(self, label: str = "mail") -> bool:
        """Return whether the certificate with this label on the token is the one in the item's file."""
        copy = self.directory / "from-token.der"
        self.token.tool("--read-object", "--type", "cert", "--label", label, "--output-file", str(copy))
        return copy.read_bytes() == host_side.openssl("x509", "-in", self.item["certificate"], "-outform", "DER")


def get_key_id(provisioned: dict) -> str:
    return provisioned["generated"]["results"][0]["key_id"]
