# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The roles in a user's own plays: repeated, with keywords that end a play, and with JSON output."""

import json
from pathlib import Path

import pytest
from cryptography import x509
from faults.outside import key_id
from issuers.new_fleet import NewFleet, build_issuer, verifies
from plays import own_plays
from plays.local_play import task
from plays.own_plays import build_play, include

JSON_CALLBACK = """
import json
from ansible.plugins.callback import CallbackBase

class CallbackModule(CallbackBase):
    CALLBACK_VERSION, CALLBACK_TYPE, CALLBACK_NAME = 2.0, "stdout", "recap_json"

    def v2_playbook_on_stats(self, stats):
        self._display.display(json.dumps(stats.summarize("web1")))
"""


@pytest.fixture
def fleet(tmp_path):
    return NewFleet(tmp_path, "ca1", "web1", "web2")


@pytest.fixture
def root(fleet):
    item = fleet.declare("ca1", "root", "ca", "self_signed")
    assert fleet.provision().succeeded
    return item


def declare_member(fleet, host, root):
    """Declare a server with ``ca_file`` and ``crl_file``."""
    fleet.hosts[host]["keyops_trusted_roots"] = [{"host": "ca1", "certificate": root["certificate"]}]
    files = {name: f"{fleet.directory}/{host}/{name}.pem" for name in ("ca_file", "crl_file")}
    return fleet.declare(host, "www", "tls_server", build_issuer(root, "ca1"), **files)


@pytest.mark.full
@pytest.mark.parametrize("repeated", ["play", "role"])
def test_a_later_call_distributes_a_revocation(fleet, root, repeated):
    server = declare_member(fleet, "web1", root)
    client = declare_member(fleet, "web2", root)
    assert fleet.provision().succeeded
    revoked = [Path(client["certificate"]).read_text()]
    revocation = task("revoked_certificates", key=root["key"], certificate=root["certificate"], certificates=revoked)
    if repeated == "play":
        servers = build_play("web1", include("provision"), name="Servers")
        plays = [servers, build_play("web1", include("provision"), revocation), servers]
    else:
        first, second = (include("provision", when=f"inventory_hostname == '{host}'") for host in ("web2", "web1"))
        plays = [build_play("web*", first, {**revocation, "run_once": True}, second)]

    run = own_plays.run(fleet, plays)

    assert run.returncode == 0, run.stdout
    assert len(x509.load_pem_x509_crl(Path(server["crl_file"]).read_bytes())) == 1


@pytest.mark.full
def test_all_batches_of_one_call_share_the_answer_of_a_ca(fleet, root):
    for host in ("web1", "web2"):
        declare_member(fleet, host, root)
    assert fleet.provision().succeeded

    run = own_plays.run(fleet, [build_play("web*", include("provision"), serial=1)])

    assert run.returncode == 0, run.stdout
    assert run.stdout.count(f"item=read {root['certificate']}") == 1


@pytest.mark.full(except_first=2)
@pytest.mark.parametrize(
    ("keywords", "ca_host", "switches"),
    [
        ({"any_errors_fatal": True}, "ca1", False),
        ({"any_errors_fatal": True}, None, True),
        ({"max_fail_percentage": 0}, "ca1", True),
    ],
)
def test_a_host_that_is_down_separates_no_switch_from_its_handler(fleet, root, keywords, ca_host, switches):
    key = Path(fleet.declare("web1", "www", "tls_server", build_issuer(root, ca_host))["key"])
    fleet.declare("web2", "www", "tls_server", build_issuer(root, ca_host))
    assert fleet.provision().succeeded
    old_id = key_id(key)
    fleet.hosts["web1"]["keyops_rotate_key_ids"] = [old_id]
    fleet.unreachable.add("web2")
    handler = {"debug": {"msg": "RELOADED"}, "listen": "keyops key rotated"}

    run = own_plays.run(fleet, [build_play("web*", include("rotate"), handlers=[handler], **keywords)])

    assert run.returncode != 0
    assert "[web2]: UNREACHABLE" in run.stdout
    assert (key_id(key) != old_id) is switches, run.stdout
    assert ("RELOADED" in run.stdout) is switches, run.stdout


def test_a_renewal_leaves_other_handlers_pending(fleet, root):
    key = Path(fleet.declare("web1", "www", "tls_server", build_issuer(root, "ca1"))["key"])
    assert fleet.provision().succeeded
    old_id = key_id(key)
    fleet.hosts["web1"]["keyops_rotate_key_ids"] = [old_id]
    tasks = [
        {"debug": {}, "changed_when": True, "notify": "Restart"},
        include("apply"),
        {"name": "Migrate", "debug": {}},
    ]

    run = own_plays.run(fleet, [build_play("web1", *tasks, handlers=[{"name": "Restart", "debug": {}}])])

    assert run.returncode == 0 and key_id(key) != old_id, run.stdout
    assert run.stdout.index("TASK [Migrate]") < run.stdout.index("HANDLER [Restart]")
    assert "keyops key rotated" not in run.stdout


def test_issuer_tasks_find_the_certificates_of_earlier_issuers(fleet, root, tmp_path):
    signing = (
        f"openssl x509 -req -CA {root['certificate']} -CAkey {root['key']} -copy_extensions copy -days 90 "
        "-in {{ keyops_to_certify.request }} -out {{ keyops_to_certify.certificate }}"
    )
    fleet.declare("web1", "machine", "tls_client", build_issuer(root, "ca1"))
    for name, login in (("second", "first"), ("first", "machine")):
        tasks = tmp_path / f"{name}.yml"
        tasks.write_text(json.dumps([{"shell": f"test -s {tmp_path}/web1/{login}.pem && {signing}"}]))
        fleet.declare("web1", name, "tls_client", {"tasks": str(tasks)})

    run = own_plays.run(fleet, [build_play("web1", include("provision"))])

    assert run.returncode == 0, run.stdout
    assert all(verifies(item, root) for item in fleet.hosts["web1"]["keyops_keys"])


def test_json_output_has_neither_progress_nor_the_refusal_of_a_ca(fleet, root, tmp_path):
    item = fleet.declare("web1", "www", "tls_server", build_issuer(root, "ca1"))
    assert fleet.provision().succeeded
    fleet.hosts["web1"]["keyops_rotate_key_ids"] = [key_id(Path(item["key"]))]
    Path(root["key"]).unlink()
    (tmp_path / "callback_plugins").mkdir()
    (tmp_path / "callback_plugins/recap_json.py").write_text(JSON_CALLBACK)

    run = own_plays.run(fleet, [build_play("web1", include("rotate"))], ANSIBLE_STDOUT_CALLBACK="recap_json")

    assert json.loads(run.stdout)["failures"] == 1
    assert "www.key is to be rotated" in run.stderr
