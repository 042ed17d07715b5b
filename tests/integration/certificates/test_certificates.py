# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""From nothing to a certificate and on to the next one, by the playbooks, with each kind of issuer on this machine."""

from __future__ import annotations

import base64
import json
import os
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml
from faults.outside import inspect_vault, key_id
from issuers.authorities import CaFiles, authority, signed_by_openssl, verify_with_certtool, verify_with_openssl
from plays import host_side, story
from plays.local_play import Controller, parse_changed_counts
from vaults.openbao_cluster import Cluster
from vaults.privileges import PermissionTester, run_role

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    CertificateRefused,
    VaultError,
    VaultForbidden,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.declarations import Declaration
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server import Server
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server_options import (
    read_server_options,
)

DOCS = Path(__file__).parents[3] / "docs"
CERTIFICATES = DOCS / "reference/certificates.md"


def blocks(page: Path, kind: str) -> list[str]:
    """The examples of the page."""
    return re.findall(rf"^```{kind}\n(.*?)^```$", page.read_text(), re.DOTALL | re.MULTILINE)


@pytest.fixture(name="scene", scope="module")
def _scene(tmp_path_factory: pytest.TempPathFactory) -> story.Scene:
    return story.create_scene(tmp_path_factory.mktemp("certificates"))


@pytest.fixture(name="chain", scope="module")
def _chain(scene: story.Scene) -> tuple[CaFiles, CaFiles]:
    root = authority(scene.folder / "root")
    return root, authority(scene.folder / "middle", root)


@pytest.fixture(name="host")
def _host(scene: story.Scene, request: pytest.FixtureRequest) -> Iterator[story.Machine]:
    yield scene.machine(request.node.name.removeprefix("test_")[:30].replace("_", "-"))


def variables(scene: story.Scene, host: story.Machine, issuer: dict) -> dict:
    """A key that decrypts and one that signs, as an inventory has them."""
    keys = [
        {
            "key": str(host.folder / f"{name}.key"),
            "usage": usage,
            "algorithm": algorithm,
            "request": {"path": str(host.folder / f"{name}.csr"), "subject": f"CN={name}.example.com", **more},
        }
        for name, usage, algorithm, more in (
            ("mail", "key_transport", "rsa-2048", {"extended_key_usage": ["emailProtection"]}),
            ("tls", "authentication", "ec-p256", {"subject_alt_name": ["DNS:tls.example.com"]}),
        )
    ]
    state = {"keyops_state_dir": str(host.folder / "state"), "keyops_key_owner": host.name}
    return {"keyops_keys": keys, "keyops_recovery_groups": scene.groups(), "keyops_issuer": issuer, **state}


def check_certified(host: story.Machine, root: CaFiles) -> dict[str, str]:
    """Both certificates chain to the root and are for their keys, and the record has that of the archived one."""
    known = {}
    for name in ("mail", "tls"):
        issued = (host.folder / f"{name}.pem").read_text()
        assert "OK" in verify_with_openssl(root.certificate, issued) and verify_with_certtool(root.certificate, issued)
        known[name] = key_id(host.folder / f"{name}.key")
        public = host_side.openssl("x509", "-noout", "-pubkey", stdin=issued.encode())
        assert public == host_side.openssl("pkey", "-in", host.folder / f"{name}.key", "-pubout")
    records = inspect_vault(host.vault_path).objects
    mine = [json.loads(content) for path, content in records.items() if path.startswith(f"records/{known['mail']}/")]
    assert len(mine[-1]["certificates"]) == 1
    return known


@pytest.mark.full
def test_provision_then_rotate_with_an_authority(
    scene: story.Scene, chain: tuple[CaFiles, CaFiles], host: story.Machine
) -> None:
    root, middle = chain
    controller = Controller(scene.folder)
    issuer = {"authority": {"key": str(middle.key), "certificate": str(middle.certificate), "days": 20}}
    play_vars = variables(scene, host, issuer)
    notify, told = scene.folder / "notify.yml", host.folder / "told"
    tell = f"echo {{{{ keyops_switched | map(attribute='key_id') | join(' ') }}}} >> {told}"
    notify.write_text(json.dumps([{"name": "Tell", "ansible.builtin.shell": tell}]))
    play_vars["keyops_rotation_notify"] = str(notify)
    # Whatever was made by then; the module waits for that moment.
    soon = "{{ '%Y-%m-%dT%H:%M:%SZ' | strftime(now().timestamp() | int + 2, utc=true) }}"
    controller.playbook(host, "provision rotate", {**play_vars, "keyops_rotate_before": soon})
    now = check_certified(host, root)
    (old,) = host.folder.glob("mail.key.*")
    (first,) = host.folder.glob("mail.pem.*")
    assert key_id(old) not in now.values() and "OK" in verify_with_openssl(root.certificate, first.read_text())
    assert (host.folder / "mail.pem").read_text().count("BEGIN") == 2, "the chain below the root goes along"
    order = {**play_vars, "keyops_rotate_key_ids": [key_id(old)]}
    assert parse_changed_counts(controller.playbook(host, "rotate provision", order), host) == [0, 0]
    assert sorted(told.read_text().split()) == sorted(now.values()), "the services are told once"


def test_the_issuers_of_the_page_are_issuers() -> None:
    examples = [
        yaml.safe_load(text.replace("{{ inventory_dir }}", "/inventory")) for text in blocks(CERTIFICATES, "yaml")
    ]
    named = [example["keyops_issuer"] for example in examples if "keyops_issuer" in example]
    assert named[0] == "self_signed"
    assert [next(iter(issuer)) for issuer in named[1:]] == ["authority", "pki", "pki", "tasks", "tasks", "adcs"]
    for issuer in named[1:]:
        assert issuers.get_issuer(Declaration({"key": "/a.key", "request": {"path": "/a.csr"}}), issuer) == issuer


@pytest.mark.full
def test_your_tasks_are_those_of_a_rotation(
    scene: story.Scene, chain: tuple[CaFiles, CaFiles], host: story.Machine
) -> None:
    """The example of docs/reference/certificates.md, and tasks that bring nothing."""
    root, dummy = chain
    tasks = scene.folder / "certify.yml"
    tasks.write_text(re.findall(r"`certify\.yml`, .*?```yaml\n(.*?)```", CERTIFICATES.read_text(), re.DOTALL)[0])
    for name in ("ca.key", "ca.pem"):
        (scene.folder / name).write_bytes((root.folder / name).read_bytes())
    nothing = scene.folder / "nothing.yml"
    nothing.write_text("- name: Do nothing\n  ansible.builtin.meta: noop\n")
    play_vars = variables(scene, host, {"tasks": str(tasks)})
    play_vars["keyops_keys"][1]["issuer"] = {"tasks": str(nothing)}
    failed = Controller(scene.folder).start_playbook(host, "provision", play_vars)
    assert failed.process.wait(240) == 2 and "tls.pem.issued" in failed.text()
    assert "OK" in verify_with_openssl(root.certificate, (host.folder / "mail.pem").read_text())
    assert not list(host.folder.glob("*.issued")) + list(host.folder.glob("tls.pem"))
    Controller(scene.folder).playbook(host, "provision", variables(scene, host, {"tasks": str(tasks)}))
    check_certified(host, root)
    assert not list(host.folder.glob("*.issued"))


def test_a_failing_key_or_issuer_stops_no_other(chain: tuple[CaFiles, CaFiles], host: story.Machine) -> None:
    """The CA replies go to rotation_dir."""
    root, dummy = chain
    folder, secret = host.folder, "secret-5d1c09be77"
    files = "-in {{ keyops_to_certify.request }} -out {{ keyops_to_certify.certificate }}"
    command = f"openssl x509 -req {files} -CA {root.certificate} -CAkey {root.key} -copy_extensions copy"
    name = "keyops_to_certify.key | basename"
    first = [
        {"ansible.builtin.fail": {"msg": "the CA is down"}, "when": f"{name} == 'down.key'"},
        {"ansible.builtin.fail": {"msg": secret}, "no_log": True, "when": f"{name} == 'hidden.key'"},
    ]
    (folder / "first.yml").write_text(json.dumps(first))
    (folder / "second.yml").write_text(json.dumps([{"ansible.builtin.command": command}]))
    issuers_by_name = {name: {"tasks": str(folder / "first.yml")} for name in ("down", "hidden", "empty")}
    issuers_by_name["good"] = {"tasks": str(folder / "second.yml")}
    for name in ("remote1", "remote2"):
        issuers_by_name[name] = {
            "authority": {"host": host.name, "key": str(root.key), "certificate": str(root.certificate)}
        }

    keys = []
    for name, issuer in issuers_by_name.items():
        key = {"key": str(folder / f"{name}.key"), "usage": "authentication"}
        request = {"path": str(folder / f"{name}.csr"), "subject": f"CN={name}"}
        host.run("private_key", keys=[{**key, "algorithm": "ec-p256"}])
        host.run("csr", keys=[{**key, **request}])
        paths = {"certificate": str(folder / f"certs/{name}.pem"), "rotation_dir": str(folder / "work")}
        keys.append({**key, **paths, "request": request, "issuer": issuer})

    role = {
        "ansible.builtin.include_role": {"name": "keyops.lifecycle.certify"},
        "vars": {"keyops_certify_keys": keys, "keyops_state_dir": str(folder / "state")},
    }
    report = {"ansible.builtin.copy": {"dest": str(folder / "failure"), "content": "{{ ansible_failed_result.msg }}"}}
    Controller(folder).start(host, [{"block": [role], "rescue": [report]}]).process.wait(240)

    _nothing, *problems = (folder / "failure").read_text().split("No certificate for ")
    causes = {Path(problem.partition(": ")[0]).stem: problem for problem in problems}
    assert set(causes) == {"down", "hidden", "empty"} and secret not in str(causes)
    assert "the CA is down" in causes["down"] and "work/certs_empty.pem.issued" in causes["empty"]
    assert sorted(os.listdir(folder / "certs")) == ["good.pem", "remote1.pem", "remote2.pem"]


@pytest.mark.full
def test_cmp_and_a_challenge_password(scene: story.Scene, chain: tuple[CaFiles, CaFiles], host: story.Machine) -> None:
    """The example of the page against openssl's built-in CMP server, which answers with a prepared certificate."""
    root, middle = chain
    secret, password, folder = "shared-4c1f9e07b2", "9F3A77C1D2E04B56", host.folder
    item = variables(scene, host, {})["keyops_keys"][1]
    host.run("private_key", keys=[{name: item[name] for name in ("key", "usage", "algorithm")}])
    host.run("csr", keys=[{"key": item["key"], **item["request"]}])
    (scene.folder / "answer.pem").write_text(signed_by_openssl(middle, (folder / "tls.csr").read_text()))
    (scene.folder / "secret").write_text(secret)
    mock = (
        f"-use_mock_srv, -srv_ref, ca, -srv_secret, 'file:{scene.folder}/secret', -rsp_cert, {scene.folder}/answer.pem"
    )
    (example,) = (text for text in blocks(CERTIFICATES, "yaml") if text.startswith("# cmp.yml"))
    tasks = scene.folder / "cmp.yml"
    tasks.write_text(example.replace('-server, "{{ cmp_url }}"', f"{mock}, -rsp_extracerts, {middle.certificate}"))
    item["request"]["challenge_password"] = password
    play_vars = {**variables(scene, host, {"tasks": str(tasks)}), "keyops_keys": [item]}
    play_vars.update(cmp_ca_name="/CN=middle", cmp_reference="web1", cmp_secret=secret)
    controller = Controller(scene.folder, environment={"ANSIBLE_VERBOSITY": "4", "ANSIBLE_DIFF_ALWAYS": "1"})
    printed = controller.playbook(host, "provision", play_vars)
    assert "OK" in verify_with_openssl(root.certificate, (folder / "tls.pem").read_text()) and not list(
        folder.glob("*.issued*")
    )
    assert password.encode() in host_side.openssl("req", "-in", folder / "tls.csr", "-noout", "-text")
    found = host_side.run_flow("private_key_info", search={"paths": [str(folder)], "contents": True})
    encoded = [base64.b64encode(password[start : start + 12].encode()).decode() for start in range(3)]
    assert not [text for text in (secret, password, *encoded) if text in re.sub(r"\\+n", "", printed + repr(found))]


@pytest.mark.full
def test_a_refused_certificate_is_ordered_once(
    scene: story.Scene, chain: tuple[CaFiles, CaFiles], host: story.Machine
) -> None:
    """For a first certificate in provision, and for a successor's in rotate."""
    root, dummy = chain
    orders, profile, tasks = (host.folder / name for name in ("orders", "profile", "certify.yml"))
    profile.write_text("keyUsage=digitalSignature\nextendedKeyUsage=clientAuth\n")
    files = "-in {{ keyops_to_certify.request }} -out {{ keyops_to_certify.certificate }}"
    command = f"echo >> {orders}; openssl x509 -req {files} -CA {root.certificate} -CAkey {root.key} -extfile {profile}"
    tasks.write_text(json.dumps([{"name": "Order", "ansible.builtin.shell": command}]))
    item = variables(scene, host, {})["keyops_keys"][1]
    item["request"]["extended_key_usage"] = ["serverAuth"]
    first = {**variables(scene, host, {"tasks": str(tasks)}), "keyops_keys": [item]}

    def fail_twice(playbook: str, *runs: dict) -> None:
        orders.write_text("")
        for play_vars in runs:
            failed = Controller(scene.folder).start_playbook(host, playbook, play_vars)
            assert failed.process.wait(240) == 2 and "serial number" in failed.text(), failed.text()
        assert orders.read_text() == "\n"

    other = {
        **item,
        "key": f"{host.folder}/other.key",
        "request": {"path": f"{host.folder}/other.csr", "subject": "CN=b"},
    }
    other["issuer"] = {"authority": {"key": str(root.key), "certificate": str(root.certificate)}}
    fail_twice("provision", first, {**first, "keyops_keys": [item, other]})
    assert "OK" in verify_with_openssl(root.certificate, (host.folder / "other.pem").read_text())
    rotation = {"keyops_rotate_key_ids": [key_id(Path(item["key"]))]}
    item["certificate"] = str(host.folder / "tls.pem")
    fail_twice("rotate", *[{**first, **rotation}] * 2)


@pytest.fixture(name="cluster", scope="module")
def _cluster(scene: story.Scene) -> Iterator[Cluster]:
    """A server with a PKI engine and the roles of the page."""
    folder = scene.folder / "server"
    folder.mkdir()
    with Cluster(folder, 1) as cluster:
        cluster.root("POST", "sys/mounts/pki", {"type": "pki", "config": {"max_lease_ttl": "87600h"}})
        cluster.root("POST", "pki/root/generate/internal", {"common_name": "Engine", "ttl": "87600h", "key_type": "ec"})
        trier = PermissionTester(cluster, "pki")
        (roles,) = [block for block in blocks(CERTIFICATES, "console") if "bao write pki/roles/" in block]
        for command in re.findall(r"^bao (.*)$", roles.replace("\\\n", " "), re.MULTILINE):
            done = trier.bao(trier.root, *shlex.split(command))
            assert done.code == 0, done.errors
        cluster.root("POST", "pki/roles/everything", {"allow_any_name": True, "key_type": "any"})
        yield cluster


def logged_in(cluster: Cluster, duty: str) -> dict:
    """The option ``vault`` with the AppRole of a duty."""
    path = f"auth/approle/role/keyops-{duty}"
    login = {
        "role_id": cluster.root("GET", f"{path}/role-id")["data"]["role_id"],
        "secret_id": cluster.root("POST", f"{path}/secret-id", {})["data"]["secret_id"],
    }
    address = {"backend": "openbao", "url": cluster.nodes[0].url, "ca_cert": str(cluster.ca_cert)}
    return {**address, "auth_method": "approle", **login}


def test_the_pki_engine_signs_for_who_may(
    scene: story.Scene, host: story.Machine, cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One key's certificate by the archive's credential, as it is without another one, and one's by the issuer's."""
    agents = [{"name": "carol", "agent_id": "1" * 64}]
    duties = {"keyops_vault_duties": ["archiver", "issuer"], "keyops_vault_audit": False, "keyops_vault_agents": agents}
    granted = {"archiver": ["pki/tls"], "issuer": ["pki/mail", "pki/everything"]}
    made = run_role(cluster, **duties, keyops_vault_pki_roles=granted)
    assert "status=0" in made, made
    assert "status=2" in run_role(cluster, **duties, keyops_vault_pki_roles={"issuer": ["mail"]})
    archiver, issuer = logged_in(cluster, "archiver"), logged_in(cluster, "issuer")
    archive, folders = PermissionTester(cluster, "keyops"), ["records/k/", "sealed/", "events/", "signing/"]
    assert set(archive.capabilities(archive.log_in("issuer", "keyops-issuer"), folders, "there").values()) == {""}

    play_vars = {**variables(scene, host, {"pki": {"role": "tls"}}), "keyops_vault": archiver}
    mail = play_vars["keyops_keys"][0]
    mail["issuer"] = {"pki": {"role": "mail", "vault": issuer, "days": 3}}
    Controller(scene.folder).playbook(host, "provision", play_vars)
    root = scene.folder / "engine.pem"
    root.write_text(cluster.root("GET", "pki/cert/ca")["data"]["certificate"])
    for name in ("mail", "tls"):
        issued = (host.folder / f"{name}.pem").read_text()
        assert "OK" in verify_with_openssl(root, issued) and verify_with_certtool(root, issued)

    monkeypatch.setattr(story, "open_vault", lambda options, *more, **other: Server(read_server_options(options, {})))
    person = host_side.openssl("req", "-new", "-key", mail["key"], "-subj", "/CN=Anna Example").decode()
    assert host.run("vault_certificates", vault=issuer, role="mail", requests=[person])["results"][0]["issued"]
    asked = {"requests": [Path(mail["request"]["path"]).read_text()]}
    with pytest.raises(VaultForbidden, match="keyops_vault_pki_roles"):
        host.run("vault_certificates", vault=archiver, role="mail", **asked)
    # A role of the engine that allows everything is not good for a key with one usage.
    (loose,) = host.run("vault_certificates", vault=issuer, role="everything", **asked)["results"]
    monkeypatch.undo()
    wanted = {"key": mail["key"], "certificate": str(host.folder / "loose.pem"), "usage": mail["usage"]}
    with pytest.raises(CertificateRefused):
        host.run("key_certificate", vault=None, keys=[{**mail["request"], **wanted, **loose}])
    assert not (host.folder / "loose.pem").exists()


def as_root(cluster: Cluster) -> dict:
    """The option ``vault`` with the root token."""
    return {
        "backend": "openbao",
        "url": cluster.nodes[0].url,
        "ca_cert": str(cluster.ca_cert),
        "token": cluster.root_token,
    }


def test_a_refusal_by_the_pki_engine_keeps_the_other_certificates(
    scene: story.Scene, host: story.Machine, cluster: Cluster
) -> None:
    play_vars = variables(scene, host, {"pki": {"role": "tls", "vault": as_root(cluster)}})
    mail, good = play_vars["keyops_keys"][:2]
    mail["issuer"] = {"pki": {"role": "mail", "vault": as_root(cluster)}}
    request = {"path": str(host.folder / "bad.csr"), "subject": "CN=elsewhere.invalid"}
    play_vars["keyops_keys"] = [{**good, "key": str(host.folder / "bad.key"), "request": request}, good, mail]
    failed = Controller(scene.folder).start_playbook(host, "provision", play_vars)
    assert failed.process.wait(240) == 2 and "IssuerRefused" in failed.text() and "requests[0]" in failed.text()
    public = host_side.openssl("x509", "-in", host.folder / "tls.pem", "-noout", "-pubkey")
    assert public == host_side.openssl("pkey", "-in", good["key"], "-pubout")
    assert not (host.folder / "bad.pem").exists() and (host.folder / "mail.pem").exists()
    assert failed.text().count("NOT certified") == 1
    again = Controller(scene.folder).start_playbook(host, "provision", play_vars)
    assert again.process.wait(240) == 2 and f"No certificate for {host.folder}/bad.key: " in again.text(), again.text()


@pytest.mark.full
def test_a_pki_engine_without_an_issuer_is_not_an_outage(
    host: story.Machine, cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.root("POST", "sys/mounts/empty", {"type": "pki"})
    cluster.root("POST", "empty/roles/any", {"allow_any_name": True, "key_type": "any"})
    csr = host_side.openssl("req", "-newkey", "ed25519", "-nodes", "-keyout", host.folder / "a.key", "-subj", "/CN=a")
    monkeypatch.setattr(story, "open_vault", lambda options, *more, **other: Server(read_server_options(options, {})))
    with pytest.raises(VaultError, match="no default issuer") as raised:
        host.run("vault_certificates", vault=as_root(cluster), mount="empty", role="any", requests=[csr.decode()])
    assert raised.type is VaultError
