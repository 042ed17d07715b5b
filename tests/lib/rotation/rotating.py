# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host whose keys are rotated, with an openssl CA. The resulting state is verified with independent tools."""

from __future__ import annotations

import re
import subprocess
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from faults.outside import digest, inspect_vault, key_id
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs.draft_files import Draft
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import rotation_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault
from rotation.renewing import Roles

_PAGE = Path(__file__).resolve().parents[3] / "docs/reference/certificates.md"
_CERTIFY = re.compile(r"`certify\.yml`, .*?```yaml\n(.*?)```", re.DOTALL)

#: The functions that have a durable effect during a rotation (for killing.die_after).
EFFECTS = (
    (SqliteVault, "_create"),
    (Draft, "link"),
    (Draft, "rename"),
    (safe_files, "remove"),
    (rotation_files, "create_hard_link"),
    (rotation_files, "move"),
)
#: The usage and algorithm of each key: two encryption keys (``plain`` has no certificate) and one signing key.
KEYS = {
    "mail": ("key_agreement", "ec-p256"),
    "plain": ("key_agreement", "x25519"),
    "tls": ("authentication", "ec-p256"),
}


@cache  # tests of kills read the same certificates many times
def _read_certified_key_id(certificate: bytes) -> str:
    """Return the ID of the public key that openssl finds in a PEM certificate."""
    pem = host_side.openssl("x509", "-noout", "-pubkey", stdin=certificate)
    return digest(host_side.openssl("pkey", "-pubin", "-outform", "DER", stdin=pem))


@dataclass
class RotationHost:
    """A host with keys that are archived and certified as their usage requires.

    Attributes:
        authority: The file with the CA's key and certificate.
        made: The file content and key ID of each original key, by name.
        announced: The IDs of the new keys that in-process rotations reported to the services.
    """

    scene: story.Scene
    host: story.Machine
    authority: Path
    made: dict[str, tuple[bytes, str]] = field(default_factory=dict)
    announced: list[str] = field(default_factory=list)

    def __post_init__(self) -> None:
        """Generate, certify and archive the test host's original keys, and remember their content and key IDs."""
        self._make(self.items())
        for item in self.items():
            if "request" in item:
                self.certify(item["request"]["path"], item["certificate"])
        self._archive(self.items())
        self.scene.prove_once()
        for name in KEYS:
            path = self.host.folder / f"{name}.key"
            self.made[name] = (path.read_bytes(), key_id(path))

    def items(self, ending: str = "") -> list[dict]:
        """Return the inventory entries of the host's keys, or with ``ending=".next"`` those of their replacements."""
        items = []
        for name, (usage, algorithm) in KEYS.items():
            path = self.host.folder / name
            item = {"key": f"{path}.key{ending}", "usage": usage, "algorithm": algorithm}
            if name != "plain":
                item["request"] = {"path": f"{path}.csr{ending}", "subject": f"CN={name}"}
                item["certificate"] = f"{path}.pem{ending}"
            items.append(item)
        return items

    def asked(self) -> dict:
        """Return the options of key_rotation_info that request the rotation of the original keys."""
        return {"key_ids": [original_id for _content, original_id in self.made.values()]}

    def certify(self, request: str, certificate: str) -> None:
        """Have the CA issue a certificate for the CSR in the file ``request``."""
        signer = ("-CA", self.authority, "-CAkey", self.authority)
        host_side.openssl(
            "x509", "-req", "-in", request, *signer, "-copy_extensions", "copy", "-days", 300, "-out", certificate
        )

    def plan(self, **options: object) -> dict:
        """Return each key's rotation status from the module key_rotation_info, by key name."""
        answer = self.host.run("key_rotation_info", keys=self._rotation_keys(), **options)
        return dict(zip(KEYS, answer["results"]))

    def rotate(self, **order: object) -> bool:
        """Rotate keys with one module per step, as a user's own play may, and return whether any key was replaced.

        ``order`` has the options of key_rotation_info that select the keys. By default, all original keys are selected.
        """
        plan = self.plan(**(order or self.asked()))
        pending_states = ("due", "waiting", "ready")
        successors = [item for item in self.items(".next") if plan[self._name(item)]["state"] in pending_states]
        if successors:
            self._make(successors)
            names = {self._name(item) for item in successors}
            self._archive([item for item in self.items() if self._name(item) in names])
            self._archive(successors)
            for name, row in self.plan().items():
                if row["state"] == "waiting":
                    path = self.host.folder / name
                    self.certify(f"{path}.csr.next", f"{path}.pem.next")
        if all(row["state"] == "current" for row in plan.values()):
            return False

        switched = self.host.run("key_rotation", keys=self._rotation_keys())
        self._archive(self.items())
        self.announced += [row["key_id"] for row in switched["results"] if row["changed"]]
        self.host.run("key_rotation", keys=self._rotation_keys(), state="announced")
        return bool(switched["changed"])

    def run_role(self) -> bool:
        """Rotate the original keys with the role rotate, in this process, and return whether any key was replaced."""
        roles = Roles(
            self.host,
            certify=self.certify,
            notify=lambda rows: self.announced.extend(row["key_id"] for row in rows),
        )
        archiving = {"key_owner": self.host.name, "recovery_groups": self.scene.groups()}
        result = roles.rotate(self.items(), **archiving, **self.asked())
        assert not result.get("failed"), result["msg"]
        return bool(result["switched"])

    def variables(self, controller: Path) -> dict:
        """Write the task files for a key rotation playbook to the directory ``controller``; return its variables.

        One file issues certificates, and is the example in certificates.md. The other stands in for notifying
        services, and appends the new key IDs to a file named ``told`` on the test host.
        """
        (controller / "certify.yml").write_text(_CERTIFY.search(_PAGE.read_text()).group(1))
        for name in ("ca.pem", "ca.key"):
            (controller / name).write_bytes(self.authority.read_bytes())
        notify = controller / "notify.yml"
        script = f"echo {{{{ keyops_switched | map(attribute='key_id') | join(' ') }}}} >> {self.host.folder}/told"
        notify.write_text(f'- name: Tell\n  ansible.builtin.shell:\n    cmd: "{script}"\n  changed_when: true\n')
        return {
            "keyops_keys": self.items(),
            "keyops_key_owner": self.host.name,
            "keyops_recovery_groups": self.scene.groups(),
            "keyops_state_dir": str(self.host.folder / "state"),
            "keyops_rotate_key_ids": self.asked()["key_ids"],
            "keyops_issuer": {"tasks": str(controller / "certify.yml")},
            "keyops_rotation_notify": str(notify),
        }

    def files(self) -> dict[str, bytes]:
        """Return the content of every file on the host, by path."""
        return {str(path): path.read_bytes() for path in self.host.folder.rglob("*") if path.is_file()}

    def check_nothing_lost(self) -> None:
        """Assert the invariants that hold at every point of a rotation.

        Each key file holds a complete key, old or new. No new encryption key is in use before it is archived, and no
        old encryption key is lost.
        """
        vault = inspect_vault(self.scene.vault_path)
        for name, (content, original_id) in self.made.items():
            path = self.host.folder / f"{name}.key"
            current_id = key_id(path)
            archived = f"records/{current_id}/1" in vault.objects
            encrypts = KEYS[name][0] == "key_agreement"
            assert archived == encrypts or current_id == original_id, f"{name}: in use and not archived"
            if encrypts:
                assert content in (path.read_bytes(), self._old(name, original_id)), f"{name}: the old key is lost"

    def check_finished(self) -> dict[str, str]:
        """Assert that every key was rotated once and no stray file remains, and return the new key IDs by name."""
        vault = inspect_vault(self.scene.vault_path)
        directory = self.host.folder
        new_ids = {}
        for name, (content, original_id) in self.made.items():
            new_ids[name] = key_id(directory / f"{name}.key")
            assert new_ids[name] != original_id, f"{name}: not rotated"
            signs = KEYS[name][0] == "authentication"
            old_key_is_kept = self._old(name, original_id) == content
            assert old_key_is_kept != signs, f"{name}: an old key that signs stays, or another went"
            assert (f"records/{new_ids[name]}/1" in vault.objects) != signs
            assert (f"signing/{new_ids[name]}" in vault.objects) == signs
            if name != "plain":
                assert self._certified(directory / f"{name}.pem") == new_ids[name]
            if name == "mail":
                assert self._certified(directory / f"mail.pem.{original_id[:16]}") == original_id

        vault_ids = {path.split("/")[1] for path in vault.objects if path.startswith(("records/", "signing/"))}
        host_ids = {original_id for _content, original_id in self.made.values()} | set(new_ids.values())
        assert host_ids <= vault_ids

        assert not list(directory.glob("*.next")) + list(directory.glob("state/rotations/*")), "something is left"
        contents = {path.read_bytes() for path in directory.glob("*") if path.is_file()}
        assert self.made["tls"][0] not in contents, "the old signing key is still there"
        assert len(list(directory.glob("*.key*"))) == 2 * len(KEYS) - 1
        return new_ids

    def _old(self, name: str, original_id: str) -> bytes | None:
        """Return the content of the file in which a rotation kept the original key, or None if there is none."""
        path = self.host.folder / f"{name}.key.{original_id[:16]}"
        return path.read_bytes() if path.exists() else None

    def _certified(self, path: Path) -> str:
        """Return the key ID of the public key in a certificate file."""
        return _read_certified_key_id(path.read_bytes())

    def _rotation_keys(self) -> list[dict]:
        """Return the option ``keys`` of the rotation modules, in which ``request`` is only the path of the CSR."""
        items = self.items()
        for item in items:
            if "request" in item:
                item["request"] = item["request"]["path"]
        return items

    def _name(self, item: dict) -> str:
        """Return the short name of an inventory entry's key: its file name without suffixes, such as ``mail``."""
        return Path(item["key"]).name.split(".")[0]

    def _make(self, items: list[dict]) -> None:
        """Generate the keys of these inventory entries, archive the encryption keys, and create the CSRs."""
        keys = [{"key": item["key"], "usage": item["usage"], "algorithm": item["algorithm"]} for item in items]
        self.host.run("private_key", keys=keys)
        self._archive(items)
        csr_items = [{"key": item["key"], **item["request"]} for item in items if "request" in item]
        self.host.run("csr", keys=csr_items)

    def _archive(self, items: list[dict]) -> None:
        """Archive the encryption keys among these inventory entries.

        A replacement key in the file ``NAME.next`` is recorded under ``NAME``, its path after the rotation.
        """
        paths = [item["key"] for item in items if item["usage"] == "key_agreement"]
        keys = [{"key": path, "place": path.removesuffix(".next")} for path in paths]
        if keys:
            self.host.run("key_archive", keys=keys, key_owner=self.host.name, recovery_groups=self.scene.groups())


def create_ca(folder: Path) -> Path:
    """Create a CA, and return the path of the file that holds both its key and its certificate."""
    path = folder / "authority.pem"
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc"]
    command += ["-days", "365", "-subj", "/CN=authority", "-keyout", "-"]
    result = subprocess.run(command, capture_output=True, check=True)
    path.write_bytes(result.stdout)
    return path
