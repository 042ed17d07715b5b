# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host whose keys are rotated, with a CA made by openssl; what is there is judged from outside."""

from __future__ import annotations

import re
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

import story
from outside import digest, key_id, look_at_vault

from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.draft_files import Draft
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.sqlite import SqliteVault

_PAGE = Path(__file__).resolve().parents[2] / "docs/reference/rotation.md"
_CERTIFY = re.compile(r"`certify\.yml`, .*?```yaml\n(.*?)```", re.DOTALL)

#: What has a durable effect in a rotation (killing.die_after).
EFFECTS = (
    (SqliteVault, "_create"),
    (Draft, "link"),
    (Draft, "rename"),
    (safe_files, "remove"),
    (rotation_files, "keep"),
    (rotation_files, "move"),
)
#: Names of the keys: two that decrypt, one of them without a certificate, and one that signs.
KEYS = {
    "mail": ("key_agreement", "ec-p256"),
    "plain": ("key_agreement", "x25519"),
    "tls": ("authentication", "ec-p256"),
}


@dataclass
class Rotated:
    """A host with keys that are archived and certified as their usage wants it.

    Attributes:
        made: by name, content and key ID of the first generation.
        announced: what the services were told, in process.
    """

    scene: story.Scene
    host: story.Machine
    authority: Path
    made: dict[str, tuple[bytes, str]] = field(default_factory=dict)
    announced: list[str] = field(default_factory=list)

    def __post_init__(self) -> None:
        self._make(self.items())
        for item in self.items():
            if "request" in item:
                self.certify(item["request"]["path"], item["certificate"])
        self._archive(self.items())
        for name in KEYS:
            path = self.host.folder / f"{name}.key"
            self.made[name] = (path.read_bytes(), key_id(path))

    def items(self, ending: str = "") -> list[dict]:
        """As keyops_keys has them, or of their successors."""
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
        """The order to rotate the first generation, as options of key_rotation_info."""
        return {"key_ids": [original_id for _content, original_id in self.made.values()]}

    def certify(self, request: str, certificate: str) -> None:
        """The CA's work."""
        signer = ("-CA", self.authority, "-CAkey", self.authority)
        story.openssl(
            "x509", "-req", "-in", request, *signer, "-copy_extensions", "copy", "-days", 300, "-out", certificate
        )

    def plan(self, **options: object) -> dict:
        """What key_rotation_info says, by name."""
        answer = self.host.run("key_rotation_info", keys=self._rotation_keys(), **options)
        return dict(zip(KEYS, answer["results"]))

    def rotate(self, **order: object) -> bool:
        """What the role does, in its order; returns whether anything changed."""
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

    def variables(self, controller: Path) -> dict:
        """For the playbook: certificates come as in rotation.md; the file ``told`` has what the services know."""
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
            "keyops_rotation_certify": str(controller / "certify.yml"),
            "keyops_rotation_notify": str(notify),
        }

    def files(self) -> dict[str, bytes]:
        """Everything on the host."""
        return {str(path): path.read_bytes() for path in self.host.folder.rglob("*") if path.is_file()}

    def check_nothing_lost(self) -> None:
        """What holds at every moment: each key is whole, the old or the new; no new one is in use unarchived."""
        vault = look_at_vault(self.scene.vault_path)
        for name, (content, original_id) in self.made.items():
            path = self.host.folder / f"{name}.key"
            current_id = key_id(path)
            archived = f"records/{current_id}/1" in vault.objects
            encrypts = KEYS[name][0] == "key_agreement"
            assert archived == encrypts or current_id == original_id, f"{name}: in use and not archived"
            if encrypts:
                assert content in (path.read_bytes(), self._old(name, original_id)), f"{name}: the old key is lost"

    def check_finished(self) -> dict[str, str]:
        """Every key is of the second generation, and nothing else is left; returns the new key IDs by name."""
        vault = look_at_vault(self.scene.vault_path)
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
        path = self.host.folder / f"{name}.key.{original_id[:16]}"
        return path.read_bytes() if path.exists() else None

    def _certified(self, path: Path) -> str:
        pem = story.openssl("x509", "-noout", "-pubkey", "-in", path)
        return digest(story.openssl("pkey", "-pubin", "-outform", "DER", stdin=pem))

    def _rotation_keys(self) -> list[dict]:
        items = self.items()
        for item in items:
            if "request" in item:
                item["request"] = item["request"]["path"]
        return items

    def _name(self, item: dict) -> str:
        return Path(item["key"]).name.split(".")[0]

    def _make(self, items: list[dict]) -> None:
        keys = [{"key": item["key"], "usage": item["usage"], "algorithm": item["algorithm"]} for item in items]
        self.host.run("private_key", keys=keys)
        self._archive(items)
        csr_items = [{"key": item["key"], **item["request"]} for item in items if "request" in item]
        self.host.run("csr", keys=csr_items)

    def _archive(self, items: list[dict]) -> None:
        paths = [item["key"] for item in items if item["usage"] == "key_agreement"]
        keys = [{"key": path, "place": path.removesuffix(".next")} for path in paths]
        if keys:
            self.host.run("key_archive", keys=keys, key_owner=self.host.name, recovery_groups=self.scene.groups())


def make_authority(folder: Path) -> Path:
    """A CA: one file with its key and certificate."""
    path = folder / "authority.pem"
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc"]
    command += ["-days", "365", "-subj", "/CN=authority", "-keyout", "-"]
    result = subprocess.run(command, capture_output=True, check=True)
    path.write_bytes(result.stdout)
    return path
