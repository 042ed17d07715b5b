# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An installed job archives the keys that an application on an SSH host writes. test_key_patterns.py has the rules."""

from __future__ import annotations

import json
import re
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
import yaml
from harness import prerequisites
from plays import story
from plays.web_fleet import CHECKOUT, WebFleet
from rotation.scheduling import ScheduleController, read_objects

pytestmark = pytest.mark.full

KEYS = "/var/lib/app/keys"
ITEM = {
    "key": "{{ app_key_dir }}",
    "match": "enc-*.pem",
    "usage": "key_transport",
    "accept_declared_usage": True,
    "owner": "ops",
}
#: The application: it encrypts the month's document to a new key, and keeps two keys.
NEW_MONTH = """
mkdir -p {keys} && cd {keys}
openssl genpkey -quiet -algorithm RSA -pkeyopt rsa_keygen_bits:3072 -out enc-{month}.pem
echo report {month} | openssl pkeyutl -encrypt -inkey enc-{month}.pem -pkeyopt rsa_padding_mode:oaep -out ../{month}.bin
ls enc-*.pem | head -n -2 | xargs -r rm
"""
DECRYPT = f"openssl pkeyutl -decrypt -inkey {KEYS}/enc-01.pem -pkeyopt rsa_padding_mode:oaep -in {KEYS}/../01.bin"
BAD_FILES = f"""
cd {KEYS}
openssl req -x509 -newkey rsa:3072 -noenc -subj /CN=signer -addext keyUsage=digitalSignature \\
    -addext basicConstraints=CA:FALSE -keyout enc-signing.pem -out signer.crt
openssl genpkey -algorithm ED25519 -out enc-ed25519.pem
openssl genpkey -quiet -algorithm RSA -pkeyopt rsa_keygen_bits:3072 -out ../elsewhere.pem
ln -s ../elsewhere.pem enc-link.pem
head -c 900 ../elsewhere.pem >enc-half.pem
"""


class Site:
    """The host ``host1``, whose keys are in ``keyops_keys__app``, and a controller with the job ``archive``."""

    def __init__(self, fleet: WebFleet) -> None:
        self.fleet = fleet
        self.scene = story.create_scene(fleet.folder)
        self.controller = ScheduleController(create_directory(fleet.folder / "controller"), self.scene)

    def declare(self, *items: dict) -> None:
        variables = create_directory(self.fleet.folder / "host_vars") / "host1.yml"
        variables.write_text(yaml.safe_dump({"app_key_dir": KEYS, "keyops_keys__app": list(items)}))

    def install_job(self) -> None:
        variables = {
            "keyops_vault": {"path": str(self.scene.vault_path), "create": True},
            "keyops_recovery_groups": self.scene.groups(),
            "keyops_audit_paths": [KEYS],
        }
        self.fleet.write_inventory(variables, {"host1": {}})
        inventories = [str(self.fleet.files / "inventory.yml"), str(self.fleet.folder / "inventory.json")]
        job = self.controller.job("archive", Path(), directory=str(self.fleet.folder))
        self.controller.apply([{**job, "inventory": inventories}])

    def start_month(self, month: str) -> None:
        self.fleet.shell("host1", NEW_MONTH.format(keys=KEYS, month=month))

    def list_archived(self) -> list[str]:
        records = read_objects(self.scene.vault_path, "records")
        return sorted(Path(json.loads(record)["place"]).name for record in records)

    def read_request_id(self) -> str:
        with closing(sqlite3.connect(self.scene.vault_path)) as connection:
            paths = [path for (path,) in connection.execute("SELECT path FROM object WHERE path GLOB 'requests/*'")]
        (request,) = [path for path in paths if path.count("/") == 1]
        return request.removeprefix("requests/")

    def read_failed_keys(self) -> str:
        environment = (self.controller.folder / "hook.archive").read_text()
        return re.split(r"\n\w+=", environment.partition("KEYOPS_FAILED_KEYS=")[2])[0]


def create_directory(path: Path) -> Path:
    path.mkdir(parents=True, exist_ok=True)
    return path


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    prerequisites.require(*prerequisites.FLEET)
    fleet = WebFleet("application", tmp_path)
    fleet.run(CHECKOUT / "tests/fleet/down")
    try:
        fleet.run(CHECKOUT / "tests/fleet/up", 1)
        fleet.shell("host1", "apt-get install -y -qq python3-pycryptodome")
        site = Site(fleet)
        site.declare(ITEM)
        site.install_job()
        yield site
    finally:
        fleet.run(CHECKOUT / "tests/fleet/down")


def test_a_pruned_key_is_recovered_and_decrypts_its_document(site: Site) -> None:
    for month in ("01", "02", "03"):
        site.start_month(month)
        assert site.controller.run("archive") == 0, site.controller.log("archive")
    assert site.list_archived() == ["enc-01.pem", "enc-02.pem", "enc-03.pem"]
    assert site.fleet.shell("host1", f"ls {KEYS}").split() == ["enc-02.pem", "enc-03.pem"]

    quiet_night = site.fleet.play("keyops.lifecycle.archive", "-vvv")
    assert quiet_night.count("Using module file") == 1
    assert f"{KEYS}/enc-*.pem has matched 2 key(s) on 1 host(s)." in quiet_night

    selection = {"keyops_host": "host1", "keyops_request_places": f"{KEYS}/enc-01.pem", "keyops_reason": "an audit"}
    site.fleet.play("keyops.lifecycle.request", "-e", json.dumps(selection))
    request_id = site.read_request_id()
    for agent in site.scene.agents[:2]:
        agent.approve(site.scene.vault_path, request_id, "host1")
    site.fleet.play("keyops.lifecycle.recover", "-e", "keyops_host=host1")
    assert site.fleet.shell("host1", DECRYPT) == "report 01\n"
    assert site.fleet.shell("host1", f"stat -c '%U %a' {KEYS}/enc-01.pem") == "ops 600\n"


def test_the_log_and_the_hook_name_what_was_not_archived(site: Site) -> None:
    site.start_month("01")
    site.fleet.shell("host1", BAD_FILES)
    assert site.controller.run("archive") != 0
    assert site.list_archived() == ["enc-01.pem"]
    assert "enc-link.pem" in site.controller.log("archive")
    refused = [f"host1 {KEYS}/enc-{name}.pem" for name in ("*", "ed25519", "half", "signing")]  # the first: the link
    assert site.read_failed_keys().splitlines() == refused

    missing = {"key": f"{KEYS}/missing.key", "usage": "key_transport"}
    inventory = json.loads((site.fleet.folder / "inventory.json").read_text())
    site.fleet.write_inventory(inventory["all"]["vars"], {"host1": {"keyops_keys": [missing]}})
    assert site.controller.run("archive") != 0
    assert site.read_failed_keys().splitlines() == [*refused, f"host1 {KEYS}/missing.key"]
