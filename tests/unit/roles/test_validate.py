# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook validate, as the CI of the example repository runs it."""

from __future__ import annotations

import json
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml
from ansible.parsing.vault import VaultLib, VaultSecret
from plays import story

CHECKOUT = Path(__file__).resolve().parents[3]
#: A file in group_vars, its text, the replacement, and a part of the message.
MISTAKES = [
    ("all", "threshold: 2", "threshold: 4", "threshold"),
    ("all", "key_dir:", "keyops_polcy: default\nkey_dir:", "did you mean keyops_policy"),
    ("website", "usage: key_agreement", "usage: key_transport", "cannot have the usage"),
    ("website", "[serverAuth]", "[serverAuht]", "serverAuht"),
    ("web", "{role: tls", "{rol: tls", "did you mean role"),
    ("stations", "usage: signature", "usgae: signature", "unsupported option usgae"),
    ("stations", "card_module:", "keyops_policy: {all_usages: {algorithms: [ec-p256]}}\ncard_module:", "rsa-2048"),
    ("stations", 'path: "{{ key_dir }}/', 'path: "', "not an absolute path"),
]
#: With these variables, validate also checks the items of the role website.
ROLE_VARIABLES = """
keyops_keys__website: "{{ website_keyops_keys }}"
website_name: www.example.com
website_account: www-data
nginx_services: [nginx]
"""


@pytest.fixture
def repository(tmp_path: Path) -> Path:
    """Return a copy of the example repository with three agents, and with its role's list in the inventory."""
    copy = shutil.copytree(CHECKOUT / "examples/team", tmp_path / "team")
    with (copy / "inventory/group_vars/web.yml").open("a") as variables:
        variables.write(ROLE_VARIABLES)
    defaults = copy / "roles/website/defaults/main.yml"
    shutil.copy(defaults, copy / "inventory/group_vars/website.yml")
    (copy / "inventory/website.yml").write_text(yaml.safe_dump({"website": {"children": {"web": {}}}}))
    (copy / "agents").mkdir()
    for agent in story.create_scene(tmp_path / "scene").agents:
        (copy / f"agents/{agent.name}.yml").write_text(yaml.safe_dump(agent.option()))
    return copy


def edit(repository: Path, name: str, old: str, new: str) -> None:
    """Replace a text in the variables of a group."""
    path = repository / f"inventory/group_vars/{name}.yml"
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new, 1))


def validate(repository: Path, *options: str) -> tuple[list[str], str]:
    """Run the CI job's command, and return the mistakes and what was not checked."""
    script = yaml.safe_load((repository / ".gitlab-ci.yml").read_text())["validate"]["script"]
    command = [str(CHECKOUT / "tests/tools/with-env"), *shlex.split(script[-1]), "-i", "inventory", *options]
    done = subprocess.run(
        command, cwd=repository, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    shown = re.search(r"\n(?:Mistakes:|No mistake was found\.)\n(.*)Not checked:\n(.*?)\nok: ", done.stdout, re.DOTALL)
    assert shown, done.stdout + done.stderr
    mistakes = shown[1].splitlines()
    assert (done.returncode != 0) == ("InventoryMistake" in done.stdout) == bool(mistakes), done.stdout
    return mistakes, shown[2]


def test_eight_mistakes_are_reported_in_one_run(repository: Path) -> None:
    for group, old, new, _message in MISTAKES:
        edit(repository, group, old, new)
    mistakes, _unchecked = validate(repository)
    for _group, _old, _new, message in MISTAKES:
        assert any(message in line for line in mistakes), (message, mistakes)
    assert len(mistakes) == len(MISTAKES), mistakes


def test_valid_inventory_passes_without_evaluating_secrets(repository: Path) -> None:
    trace = repository / "lookup-has-run"
    fetched = f"\"{{{{ lookup('pipe', 'touch {trace}') }}}}\""
    encrypted = "!vault " + json.dumps(VaultLib().encrypt("secret", VaultSecret(b"unavailable")).decode())
    variables = f"""
ansible_password: {fetched}
ansible_become_password: {encrypted}
more_keys:
  - {{key: /a.key, usage: signature, passphrase: {fetched}}}
  - {{key: /b.key, usage: signature, passphrase: {encrypted}}}
  - {{key: {fetched}, usage: signature}}
  - {{key: /c.key, usage: signature, owner: {encrypted}}}
  - {{key: /d.key, purpose: tls_server, names: ["{{{{ ansible_fqdn }}}}"]}}
  - key: /e.key
    usage: authentication
    request: {{path: /e.csr, subject: CN=e}}
    issuer: {fetched}
    verify: {{port: 443}}
  - {{key: /f.key, state: absent, certificates: /f.pem, request: {{path: /f.csr}}}}
"""
    edit(repository, "all", "key_dir:", f"{variables}key_dir:")
    edit(repository, "website", "website_keyops_keys:", 'website_keyops_keys: "{{ own_keys + more_keys }}"\nown_keys:')
    mistakes, unchecked = validate(repository)
    assert mistakes == []
    assert not trace.exists()
    assert "[5].key: it needs the lookup pipe" in unchecked
    assert "[6].owner: it is encrypted" in unchecked
    assert "[7].names[0]: it needs the host's facts" in unchecked


def test_members_are_compared_with_the_declared_ca(repository: Path) -> None:
    root = {"key": "/ca.key", "certificate": "/ca.pem"}
    limits = {"name_constraints": {"permitted": ["example.com", "10.0.0.0/8", "@example.com"]}}
    hosts = {"ca": {"keyops_keys": [{**root, **limits, "purpose": "ca", "names": ["Root"], "issuer": "self_signed"}]}}
    for host, name, trusted in (("good", "a.example.com", "/ca.pem"), ("bad", "a.example.org", "/other.pem")):
        hosts[host] = {
            "keyops_issuer": {"authority": {**root, "host": "ca"}},
            "keyops_keys": [{"key": "/tls.key", "purpose": "tls_server", "names": [name], "ca_file": "/roots.pem"}],
            "keyops_trusted_roots": [{"host": "ca", "certificate": trusted}],
        }
    address = {"key": "/db.key", "purpose": "tls_server", "names": ["10.0.0.7"]}
    issuing = {"key": "/sub.key", "purpose": "ca", "request": {"subject": "CN=Sub CA,serialNumber={key_id}"}}
    hosts["good"]["keyops_keys"] += [address, issuing]
    hosts["typo"] = {**hosts["good"], "keyops_issuer": {"authority": {**root, "host": "ca", "key": "/ac.key"}}}
    (repository / "inventory/mesh.yml").write_text(yaml.safe_dump({"all": {"hosts": hosts}}))
    mistakes, unchecked = validate(repository)
    assert "typo: the CA /ac.key on ca: no item" in unchecked
    assert [line.partition(":")[0] for line in mistakes] == ["bad", "bad"], mistakes
    assert "do not permit a.example.org" in mistakes[0]
    assert "keyops_trusted_roots[0]" in mistakes[1]


def test_a_station_alone_is_checked_with_its_list_entries_and_help_desk(repository: Path) -> None:
    shutil.rmtree(repository / "inventory")
    (repository / "inventory").mkdir()
    rows = ["id,name,email,left", "1,A,a@example.com,1/2/2999", "2,B,b", "3,C,c@example.com", "03,C,c@example.com"]
    (repository / "staff.csv").write_text("\n".join(rows))
    unknown_issuer = {"purpose": "smime_signing", "issuer": "{{ lookup('env', 'ISSUER') }}"}
    valid = {
        "keyops_people": [{"uid": "1", "cn": "A", "email": "a@example.com"}],
        "keyops_people_columns": {"id": "uid", "name": "cn"},
        "keyops_people_keys": [{"purpose": "smime_encryption"}, unknown_issuer],
        "keyops_people_plaintext_pages": True,
        "keyops_issuer": {"authority": {"host": "ca", "key": "/ca.key", "certificate": "/ca.pem"}},
    }
    invalid = {
        "keyops_people": "staff.csv",
        "keyops_people_keys": [{"purpose": "smime_encryption"}, {**unknown_issuer, "algorithm": "x25519"}],
        "keyops_people_passwords_to": "helpdesk.pem",
    }
    hosts = {"good": valid, "bad": invalid, "typo": {**valid, "keyops_issuer": {"pki": {"rol": "mail"}}}}
    (repository / "inventory/hosts.yml").write_text(yaml.safe_dump({"all": {"hosts": hosts}}))
    mistakes, unchecked = validate(repository, "-e", "keyops_strict=false")  # these stations lack a vault
    for message in ("line 2 (id 1): left", "line 3 (id 2): email", "helpdesk.pem", "[0]: it has no issuer", "x25519"):
        assert any(line.startswith("bad: ") and message in line for line in mistakes), (message, mistakes)
    assert any("(id 03): c@example.com is also the address of the id 3" in line for line in mistakes), mistakes
    assert {line.partition(":")[0] for line in mistakes} == {"bad", "typo"}, mistakes
    assert "keyops_people_keys[1].issuer: it needs the lookup env" in unchecked
    assert "good: the CA /ca.key on ca: no item" in unchecked
