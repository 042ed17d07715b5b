# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The user who owns a SoftHSM2 token can read all that root adds to it."""

import itertools
import os
import pwd
import re
import shutil
from functools import partial
from pathlib import Path

import pytest
from faults import durable_steps
from hsm import in_process, rehearsals, token_host, tokens
from hsm.token_site import TokenSite, get_key_id

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import file_identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import softhsm_owners
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import private_key

pytestmark = pytest.mark.needs("root")
USER = "daemon"
#: A library that the fixture token_directory creates. It does not know the setting objectstore.umask.
LIBRARY = "libsofthsm2.so"
REFUSAL = f"belongs to the user {USER}"


def give_away(root: Path) -> Path:
    """Give the only token below a directory to the service's user, and return the token's directory."""
    (token_file,) = root.rglob("token.object")
    user = pwd.getpwnam(USER)
    for path in (token_file.parent, *token_file.parent.iterdir()):
        os.chown(path, user.pw_uid, user.pw_gid)
    return token_file.parent


def list_owners(directory: Path) -> set[str]:
    return {path.owner() for path in directory.iterdir()}


def build_writing_tasks(site: TokenSite, key_id: str) -> dict[str, dict]:
    """Return the options of each module that adds keys or certificates to the site's token."""
    file_key = {"key": str(site.directory / "file.key"), "usage": "key_agreement", "algorithm": "ec-p256"}
    site.succeed("private_key", keys=[file_key])
    imported = site.token.key("imported")
    export = {"keys": [{"key": file_key["key"]}], "dest": imported["key"], "pin": imported["pin"], "format": "token"}
    return {
        "hsm_certificate": {"keys": [{**site.token.key("mail"), "certificate": site.item["certificate"]}]},
        "rotate": {"keys": [site.item], "issuer": site.issuer, "key_ids": [key_id]},
        "provision": {
            "keys": [{**site.item, "certificate_on_token": True}],
            "issuer": site.issuer,
            **site.archiving,
        },
        "private_key": {"keys": [{**file_key, **site.token.key("other")}]},
        "key_export": {"exports": [export]},
    }


def test_new_keys_and_certificates_belong_to_the_owner(tmp_path):
    site = TokenSite(tmp_path, "signature")
    tasks = build_writing_tasks(site, get_key_id(site.provision()))
    directory = give_away(tmp_path)
    for module, options in tasks.items():
        files = set(directory.iterdir())
        assert not site.run(module, options, check_mode=True).get("failed"), module
        assert set(directory.iterdir()) == files, module

        site.succeed(module, **options)
        assert list_owners(directory) == {USER}, module
        assert module == "provision" or set(directory.iterdir()) - files, module
    assert {path.owner() for path in tmp_path.rglob("*") if directory not in (path, path.parent)} == {"root"}


def test_nothing_is_added_if_the_owner_cannot_write_to_the_token(tmp_path):
    site = TokenSite(tmp_path, "signature")
    tasks = build_writing_tasks(site, get_key_id(site.provision()))
    directory = give_away(tmp_path)
    os.chown(directory, 0, 0)
    files = set(directory.iterdir())
    for module, options in tasks.items():
        for check_mode in (True, False):
            result = str(site.run(module, options, check_mode=check_mode))
            assert REFUSAL in result and f"its directory {directory}." in result, module
            assert f"Remedy: Make {USER} the owner" in result, module
            assert "ansible_become" not in result, module
    assert set(directory.iterdir()) == files

    shutil.chown(directory, USER)
    site.succeed("rotate", **tasks["rotate"])


def test_a_kill_leaves_no_file_that_belongs_to_root(tmp_path):
    host = token_host.softhsm(tmp_path)
    directory = give_away(tmp_path)

    def generate(label: str) -> None:
        with in_process.fresh_library(tokens.SOFTHSM, host.store.environment):
            private_key.run(HostTask(host.params(host.key(label)), False, None, None))

    for step in itertools.count(1):
        ending = durable_steps.run_until_step(partial(generate, f"key{step}"), step, (), [tokens.SOFTHSM])
        assert list_owners(directory) == {USER}
        if not ending.was_killed:
            break
    assert step > 2


@pytest.mark.full
def test_root_renews_rehearses_removes_and_recovers(tmp_path):
    site = TokenSite(tmp_path)
    key_id = get_key_id(site.provision())
    directory = give_away(tmp_path)
    assert not site.provision()["changed"]
    assert site.renew()["changed"]
    rehearsed = site.succeed(
        "hsm_info", tokens=[{"uri": site.token.store.uri("ops"), "pin": site.token.pin, "rehearse": True}]
    )
    assert REFUSAL not in str(rehearsals.read_rows(rehearsed))
    site.succeed("private_key", keys=[{**site.token.key("mail"), "state": "absent", "destroy_unarchived": True}])

    site.request(key_id)
    assert list_owners(directory) == {USER}
    assert site.recover(key_id)["changed"]
    assert list_owners(directory) == {USER}


@pytest.fixture
def token_directory(tmp_path, monkeypatch):
    """Return a directory that looks like the service's token with the serial number 1234."""
    directory = tmp_path / "tokens" / "token"
    directory.mkdir(parents=True)
    (directory / "token.object").write_text("1234")
    configuration = tmp_path / "softhsm2.conf"
    configuration.write_text(f"directories.tokendir = {directory.parent} # here\nobjectstore.umask = 0007\n")
    monkeypatch.setenv("SOFTHSM2_CONF", str(configuration))
    monkeypatch.chdir(tmp_path)
    Path(LIBRARY).touch()
    umask = os.umask(0o022)
    yield give_away(tmp_path)
    os.umask(umask)


def find_excluded_owner(library: object = LIBRARY, serial: str = "1234") -> str | None:
    owner = softhsm_owners.inspect(str(library), serial)
    return owner.name if owner else None


def test_a_token_that_only_root_uses_stays_writable(token_directory):
    assert find_excluded_owner() == USER
    assert find_excluded_owner(serial="5678") is None
    (token_directory / "key.object").touch()
    assert find_excluded_owner() is None


def test_a_link_does_not_choose_the_owner(token_directory, tmp_path):
    header = token_directory / "token.object"
    header.symlink_to(header.rename(tmp_path / "file-of-another-user"))
    assert find_excluded_owner() is None


def test_root_acts_for_no_user_if_two_directories_have_the_serial_number(token_directory):
    assert softhsm_owners.inspect(LIBRARY, "1234").identity.uid == pwd.getpwnam(USER).pw_uid
    shutil.copytree(token_directory, token_directory.with_name("copy"))
    assert softhsm_owners.inspect(LIBRARY, "1234") == softhsm_owners.ExcludedOwner(USER, None)


def test_a_link_gives_the_owner_no_write_access_to_the_files_of_root(token_directory, tmp_path):
    target = tmp_path / "file-of-root"
    target.write_text("unchanged")
    target.chmod(0o660)
    (token_directory / "generation").symlink_to(target)
    (token_directory / "token.lock").symlink_to(tmp_path / "new-file")
    identity = softhsm_owners.inspect(LIBRARY, "1234").identity
    status = Path("/proc/self/status")
    credentials = re.findall("^(?:Uid|Gid|Groups|CapEff):.*", status.read_text(), re.MULTILINE)

    for name in ("generation", "token.lock"):
        with pytest.raises(PermissionError), file_identity.assumed(identity):
            (token_directory / name).write_text("changed")

    assert target.read_text() == "unchanged" and not (tmp_path / "new-file").exists()
    assert set(credentials) <= set(status.read_text().splitlines())


@pytest.mark.parametrize(
    ("content", "mode", "excluded"),
    [("objectstore.umask", 0o2770, None), ("objectstore.umask", 0o770, USER), ("", 0o2770, USER)],
)
def test_the_umask_setting_needs_a_library_that_knows_it_and_a_common_group(
    tmp_path, token_directory, content, mode, excluded
):
    library = tmp_path / "libsofthsm2.so"
    library.write_text(content)
    token_directory.chmod(mode)
    assert find_excluded_owner(library) == excluded
