# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Root adds no key or certificate to a SoftHSM2 token whose owner could not read it."""

import os
import pwd
from pathlib import Path

import pytest
from hsm import rehearsals, tokens
from hsm.token_site import TokenSite, get_key_id

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import softhsm_owners

pytestmark = pytest.mark.needs("root")
USER = "daemon"
REFUSAL = f"belongs to the user {USER}"


def give_away(root: Path) -> Path:
    """Give the only token below a directory to the service's user, and return the token's directory."""
    (token_file,) = root.rglob("token.object")
    user = pwd.getpwnam(USER)
    for path in (token_file.parent, *token_file.parent.iterdir()):
        os.chown(path, user.pw_uid, user.pw_gid)
    return token_file.parent


def test_no_key_or_certificate_is_added(tmp_path):
    site = TokenSite(tmp_path, "signature")
    key_id = get_key_id(site.provision())
    file_key = {"key": str(tmp_path / "file.key"), "usage": "key_agreement", "algorithm": "ec-p256"}
    site.succeed("private_key", keys=[file_key])
    directory = give_away(tmp_path)
    files = set(directory.iterdir())
    other = site.token.key("other")
    export = {"keys": [{"key": file_key["key"]}], "dest": other["key"], "pin": other["pin"], "format": "token"}
    tasks = {
        "rotated_keys": {"keys": [site.item], "issuer": site.issuer, "key_ids": [key_id]},
        "provisioned_keys": {
            "keys": [{**site.item, "certificate_on_token": True}],
            "issuer": site.issuer,
            **site.archiving,
        },
        "private_key": {"keys": [{**file_key, **other}]},
        "hsm_certificate": {"keys": [{**site.token.key("mail"), "certificate": site.item["certificate"]}]},
        "key_export": {"exports": [export]},
    }
    for module, options in tasks.items():
        for check_mode in (True, False):
            assert REFUSAL in str(site.run(module, options, check_mode=check_mode)), module
    assert set(directory.iterdir()) == files


@pytest.mark.full
def test_root_renews_rehearses_and_removes_but_does_not_recover(tmp_path):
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

    with pytest.raises(AssertionError, match=REFUSAL):
        site.request(key_id)
    assert {path.owner() for path in directory.iterdir()} == {USER}


@pytest.fixture
def token_directory(tmp_path, monkeypatch):
    """Return a directory that looks like the service's token with the serial number 1234."""
    directory = tmp_path / "tokens" / "token"
    directory.mkdir(parents=True)
    (directory / "token.object").write_text("1234")
    configuration = tmp_path / "softhsm2.conf"
    configuration.write_text(f"directories.tokendir = {directory.parent} # here\nobjectstore.umask = 0007\n")
    monkeypatch.setenv("SOFTHSM2_CONF", str(configuration))
    umask = os.umask(0o022)
    yield give_away(tmp_path)
    os.umask(umask)


def test_a_token_that_only_root_uses_stays_writable(token_directory):
    assert softhsm_owners.find_excluded_owner(tokens.SOFTHSM, "1234") == USER
    assert softhsm_owners.find_excluded_owner(tokens.SOFTHSM, "5678") is None
    (token_directory / "key.object").touch()
    assert softhsm_owners.find_excluded_owner(tokens.SOFTHSM, "1234") is None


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
    assert softhsm_owners.find_excluded_owner(str(library), "1234") == excluded
