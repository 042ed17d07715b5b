# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes two hosts that share a decryption key on one SoftHSM token, at three points of its replacement."""

from __future__ import annotations

from faults.durable_steps import run_until_step
from hsm import token_scene
from recording import Fleet

from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens.rotation import TokenRotation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import fresh_successors


class Cluster(Fleet):
    """The hosts mail1 and mail2, after their key has been provisioned."""

    def __init__(self, name: str) -> None:
        super().__init__(name, has_wrapping_keys=True)
        self.token = token_scene.Host(self.scene, "mail1", ("ops",))
        for host_name in ("mail1", "mail2"):
            host = self.add_host(host_name)
            self.add_key(host, "mail", "key_agreement", shared_hsm="cluster", **self.token.key("mail"))
            self.token_environments[host_name] = self.token.store.environment
        self.play("provision")
        (self.old_key_id,) = self.list_archived_keys()

    def play_until(self, function: tuple[object, str], playbook: str, **variables: object) -> None:
        """Kill a playbook when a function, given as its owner and its name, first returns."""
        ending = run_until_step(lambda: self.play(playbook, **variables), 1, [function])
        assert ending.was_killed

    def finish(self, **facts: object) -> None:
        (new_key_id,) = set(self.list_archived_keys()) - {self.old_key_id}
        super().finish(pin=self.token.pin, old=self.old_key_id, new=new_key_id, **facts)


def write_waiting_switch() -> None:
    """Prepare the successor on mail1 alone."""
    cluster = Cluster("shared-waiting")
    cluster.play("rotate", limit="mail1", keyops_rotate_key_ids=[cluster.old_key_id])
    assert "keyops-csr:" in cluster.token.objects()
    cluster.finish()


def write_interrupted_switch() -> None:
    """Kill a rotation when both hosts have agreed, and both keys have the label in use."""
    cluster = Cluster("shared-interrupted")
    cluster.play_until((TokenRotation, "activate_successor"), "rotate", keyops_rotate_key_ids=[cluster.old_key_id])
    assert "keyops-switch:" in cluster.token.objects()
    assert list(cluster.directory.glob("mail2/state/agreed/*"))
    cluster.finish()


def write_stolen_key() -> None:
    """Kill the replacement of a banned key before its switch."""
    cluster = Cluster("shared-stolen")
    incident = {"keyops_compromised_keys": [cluster.old_key_id], "keyops_reason": "stolen"}
    cluster.play_until((fresh_successors, "record"), "compromise", **incident)
    cluster.finish(incident=incident)


def main() -> None:
    write_waiting_switch()
    write_interrupted_switch()
    write_stolen_key()


if __name__ == "__main__":
    main()
