# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""From files that openssl and keytool wrote, through the real search, to the inventory file."""

from __future__ import annotations

import datetime
import os
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml
from auditing import discovering
from faults import outside
from key_files import existing_keys
from key_files.existing_keys import CA, RSA, TLS, add_to_keystore, concatenate_files, issue
from plays import problem_ends

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FileError,
    FormatError,
    HostError,
    OptionError,
    WrongPassphrase,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access import key_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.discovery import certificate_choice, key_managers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import key_adoption


class Loader(yaml.SafeLoader):
    """Reads ``!unsafe TEXT`` as ("unsafe", TEXT)."""


Loader.add_constructor("!unsafe", lambda loader, node: ("unsafe", loader.construct_scalar(node)))


@pytest.fixture
def etc(tmp_path: Path) -> Path:
    (tmp_path / "etc").mkdir()
    return tmp_path / "etc"


@pytest.fixture(scope="module")
def ca(tmp_path_factory: pytest.TempPathFactory) -> existing_keys.Pair:
    directory = tmp_path_factory.mktemp("ca")
    return issue(directory / "sub", *CA, subject="/CN=Sub", issuer=issue(directory / "root", *CA, subject="/CN=Root"))


def write(etc: Path, found: dict, check_mode: bool = False, host: str = "web1") -> dict:
    params = {"found": found, "adopt_dir": str(etc.parent / "adopt")}
    return key_adoption.run(ControllerTask(params, None, check_mode, host, "ops", pytest.fail))


def adopt(etc: Path, check_mode: bool = False, **search: object) -> dict:
    return write(etc, discovering.look(etc, propose=True, **search), check_mode)


def read_items(result: dict) -> list[dict]:
    document = yaml.load(Path(result["file"]).read_text("utf-8"), Loader)  # a SafeLoader
    assert list(document) == ["keyops_keys"]
    return document["keyops_keys"]


def list_left_out(result: dict) -> list[str]:
    return [Path(text.partition(": ")[0]).name for text in result["not_adopted"]]


def test_a_tls_key_with_all_its_names_and_copies(etc, ca):
    names = "subjectAltName=DNS:www.example.com,DNS:*.example.org,IP:2001:db8::1,email:ops@example.com"
    subject = "/C=NO/O=Example/CN=www.example.com/emailAddress=ops@example.com"
    pair = issue(etc / "www", *TLS, names, issuer=ca, subject=subject, algorithm=RSA)
    pair.key.chmod(0o640)
    for name in ("fullchain.pem", "www.pem", "www.pem.bak"):
        concatenate_files(etc / name, pair.certificate, ca.certificate)
    for name in ("ca.pem", "chain.pem"):
        concatenate_files(etc / name, ca.certificate)
    concatenate_files(etc / "elsewhere" / "pinned.crt", pair.certificate)
    result = adopt(etc)
    assert read_items(result) == [
        {
            "key": f"{etc}/www.key",
            "usage": "authentication",
            "algorithm": "rsa-2048",
            "mode": "0640",
            "owner": pair.key.owner(),
            "group": pair.key.group(),
            "certificate": f"{etc}/www.pem",
            "leaf": f"{etc}/www.crt",
            "chain": f"{etc}/chain.pem",
            "fullchain": f"{etc}/fullchain.pem",
            "request": {
                "path": f"{etc}/www.key.keyops.csr",
                "subject": "emailAddress=ops@example.com,CN=www.example.com,O=Example,C=NO",
                "subject_alt_name": [
                    "DNS:*.example.org",
                    "DNS:www.example.com",
                    "IP:2001:db8::1",
                    "email:ops@example.com",
                ],
                "extended_key_usage": ["serverAuth"],
            },
        }
    ]
    assert all(word in Path(result["file"]).read_text() for word in ("keyEncipherment", "pinned.crt", "www.pem.bak"))


def test_a_chain_that_two_keys_share_follows_neither(etc, ca):
    for name in ("a", "b"):
        concatenate_files(etc / f"{name}.pem", issue(etc / name, *TLS, issuer=ca).certificate, ca.certificate)
    concatenate_files(etc / "chain.pem", ca.certificate)
    assert ["chain" in item for item in read_items(adopt(etc))] == [False, False]


def test_a_key_id_in_the_name_of_a_ca_becomes_the_placeholder(etc):
    pair = issue(etc / "ca", *CA)
    subject = f"/CN=Example {outside.key_id(pair.key)[:16]}"
    extensions = [word for extension in CA for word in ("-addext", extension)]
    command = ["req", "-x509", "-key", pair.key, "-subj", subject, *extensions, "-out", pair.certificate]
    existing_keys.run("openssl", *command)
    (item,) = read_items(adopt(etc))
    assert item["request"]["subject"] == ("unsafe", "CN=Example {key_id}")


def test_a_separate_chain_is_adopted_and_a_file_with_other_blocks_is_no_copy(etc, ca, tmp_path):
    pair = issue(etc / "www", *TLS, issuer=ca)
    existing_keys.run("openssl", "ecparam", "-name", "prime256v1", "-out", tmp_path / "parameters")
    concatenate_files(etc / "with-parameters.pem", pair.certificate, tmp_path / "parameters")
    concatenate_files(etc / "another-chain.pem", issue(tmp_path / "other", *CA).certificate)
    concatenate_files(etc / "chain.pem", ca.certificate)
    (item,) = read_items(adopt(etc))
    assert (item["certificate"], item["chain"]) == (str(pair.certificate), f"{etc}/chain.pem") and "leaf" not in item


def test_keystores_that_provision_would_refuse(etc, tmp_path):
    for name, extensions, more in (
        ("mail", ["keyUsage=keyAgreement"], []),
        ("odd", TLS, ["-certpbe", "ARIA-128-CBC"]),
    ):
        pair = issue(tmp_path / name, *extensions)
        files = ("-in", pair.certificate, "-inkey", pair.key, "-out", etc / f"{name}.p12")
        existing_keys.run("openssl", "pkcs12", "-export", *files, "-passout", "pass:changeit", *more)
    store = ("-keystore", add_to_keystore(etc / "secret.p12"), "-storepass", "changeit")
    existing_keys.run("keytool", "-genseckey", *store, "-alias", "aes", "-keyalg", "AES", "-keysize", 128)
    assert list_left_out(adopt(etc)) == ["mail.p12", "odd.p12", "secret.p12"]


@pytest.fixture
def open_keystore(etc, tmp_path) -> Path:
    """Return a keystore with an empty password, as elasticsearch-certutil writes by default."""
    pair = issue(tmp_path / "node", *TLS)
    files = ("-in", pair.certificate, "-inkey", pair.key, "-out", etc / "node.p12")
    existing_keys.run("openssl", "pkcs12", "-export", *files, "-passout", "pass:")
    return etc / "node.p12"


def test_a_keystore_with_an_empty_password_gets_the_command_that_sets_one(etc, open_keystore):
    (reason,) = adopt(etc)["not_adopted"]
    assert "empty password is unsupported; set one with keytool -storepasswd" in reason
    for passphrase in (None, "", "changeit"):
        with pytest.raises(WrongPassphrase, match="empty password is unsupported; set one with keytool -storepasswd"):
            key_files.read_facts(str(open_keystore), passphrase)


def test_the_advised_command_makes_a_keystore_with_an_empty_password_adoptable(etc, open_keystore):
    (reason,) = adopt(etc)["not_adopted"]
    command = shlex.split(reason.partition("set one with ")[2].partition(" FILE")[0])
    subprocess.run([*command, open_keystore], input=b"changeit\nchangeit\n", check=True, start_new_session=True)
    assert [item["key"] for item in read_items(adopt(etc))] == [str(open_keystore)]
    with pytest.raises(WrongPassphrase, match="the password is wrong"):
        key_files.read_facts(str(open_keystore), "another")


def test_a_pem_key_with_an_empty_password_gets_the_command_that_decrypts_it(etc, tmp_path):
    pair = issue(tmp_path / "www", *TLS)
    existing_keys.run("openssl", "pkcs8", "-topk8", "-in", pair.key, "-out", etc / "www.key", "-passout", "pass:")
    (reason,) = adopt(etc)["not_adopted"]
    command = shlex.split(reason.partition("decrypt the file with ")[2].partition(" FILE")[0])
    assert subprocess.check_output([*command, etc / "www.key"]) == pair.key.read_bytes()


def test_a_combined_file_keeps_other_files_out_of_its_directory(etc, ca, tmp_path):
    pair = issue(tmp_path / "shop", *TLS, issuer=ca)
    combined = concatenate_files(etc / "shop.pem", pair.key, pair.certificate, ca.certificate)
    concatenate_files(etc / "reversed.pem", ca.certificate, *vars(issue(tmp_path / "other", *TLS, issuer=ca)).values())
    result = adopt(etc)
    (item,) = read_items(result)
    assert item["key"] == item["certificate"] == str(combined) and list_left_out(result) == ["reversed.pem"]
    assert item["rotation_dir"] == os.path.dirname(item["request"]["path"]) != str(etc)


def test_keystores_and_passwords(etc):
    secret = "not the default"
    add_to_keystore(etc / "app.p12")
    add_to_keystore(etc / "closed.p12", password=secret)
    add_to_keystore(etc / "old.jks", kind="JKS")
    add_to_keystore(add_to_keystore(etc / "two.p12"), alias="second")
    pair = issue(etc / "www", *TLS)
    existing_keys.run(
        "openssl", "pkey", "-in", pair.key, "-out", etc / "www.enc", "-aes256", "-passout", "pass:changeit"
    )
    pair.key.unlink()
    for passphrases in ([], [secret]):
        result = adopt(etc, passphrases=passphrases)
        (item,) = read_items(result)
        assert (item["certificate"], item["passphrase"]) == (f"{etc}/app.p12", "changeit")
        assert item["request"]["subject_alt_name"] == ["DNS:app.example.com"]
        assert list_left_out(result) == ["closed.p12", "old.jks", "two.p12", "two.p12", "www.enc"]
        text = Path(result["file"]).read_text()
        assert secret not in text + str(result) and (f'certificate: "{etc}/closed.p12"' in text) == bool(passphrases)


def test_keys_of_other_tools_are_commented_out(etc, tmp_path, monkeypatch):
    issue(etc / "letsencrypt" / "archive" / "www" / "privkey1", *TLS)
    tracked = issue(etc / "ipa", *TLS)
    (tmp_path / "requests").mkdir()
    (tmp_path / "requests" / "1").write_text(f"id=1\nkey_storage_type=FILE\nkey_storage_location={tracked.key}\n")
    monkeypatch.setattr(key_managers, "CERTMONGER_REQUESTS", str(tmp_path / "requests"))
    existing_keys.run("ssh-keygen", "-q", "-t", "ecdsa", "-m", "PEM", "-N", "", "-f", etc / "ssh_host_ecdsa_key")
    issue(etc / "www", *TLS).key.rename(etc / "www.key.next")
    result = adopt(etc)
    assert read_items(result) == [] and len(result["not_adopted"]) == 4
    assert all(tool in text for tool, text in zip(("certmonger", "certbot", "sshd"), result["not_adopted"]))


def test_ambiguous_keys_are_commented_out(etc, tmp_path):
    issue(etc / "anything")
    issue(etc / "bare", *TLS).certificate.unlink()
    concatenate_files(etc / "copy.pem", issue(etc / "copied", *TLS).key)
    issue(etc / "dual", TLS[0], "extendedKeyUsage=emailProtection", algorithm=RSA)
    os.link(issue(etc / "linked", *TLS).key, tmp_path / "link")
    issue(etc / "mixed", "keyUsage=digitalSignature,nonRepudiation", "extendedKeyUsage=clientAuth")
    issue(etc / "odd-name", *TLS, "subjectAltName=RID:1.2.3")
    issue(etc / "second", *TLS, key=issue(etc / "twice", *TLS).key)
    (etc / "vpn.conf").write_text(f"port 1194\n<key>\n{issue(tmp_path / 'vpn', *TLS).key.read_text()}</key>\n")
    shutil.copy(tmp_path / "vpn.crt", etc)
    result = adopt(etc)
    assert read_items(result) == []
    assert list_left_out(result) == [
        *("anything.key", "bare.key", "copied.key", "copy.pem", "dual.key", "linked.key", "mixed.key"),
        *("odd-name.key", "twice.key", "vpn.conf"),
    ]


def test_a_key_that_decrypts_is_adopted_only_if_it_can_be_archived(etc):
    mail = ("keyUsage=keyAgreement", "extendedKeyUsage=emailProtection")
    issue(etc / "mail", *mail)
    existing_keys.run("openssl", "genpkey", "-algorithm", "x25519", "-out", etc / "uncertified.key")
    signed = issue(etc / "signed", *mail)
    issue(etc / "old" / "signed", key=signed.key)
    result = adopt(etc)
    assert [item["usage"] for item in read_items(result)] == ["key_agreement"]
    assert list_left_out(result) == ["signed.key", "uncertified.key"]


def test_the_files_of_another_user_establish_nothing(etc, monkeypatch):
    issue(etc / "www", "keyUsage=keyAgreement")
    read = certificate_choice.safe_files.read_existing

    def read_as_foreign(path, *options):
        file = read(path, *options)
        return type(file)(**{**vars(file), "uid": os.getuid() + 1}) if path.endswith(".crt") else file

    monkeypatch.setattr(certificate_choice.safe_files, "read_existing", read_as_foreign)
    assert list_left_out(adopt(etc)) == ["www.key"]


def test_what_provision_would_change_or_refuse_is_left_unsaid(etc, monkeypatch):
    issue(etc / "ca", *CA)
    issue(etc / "expired", *TLS, days=1)
    issue(etc / "weak", *TLS, algorithm=("rsa:1024",)).key.chmod(0o644)
    later = times.now() + datetime.timedelta(days=2)
    monkeypatch.setattr(times, "now", lambda: later)
    authority, expired, weak = read_items(adopt(etc))
    assert authority["issuer"] is expired["issuer"] is False and authority["request"]["certificate_authority"]
    assert not {"algorithm", "mode", "request"} & weak.keys()


def test_text_from_the_host_stays_text(etc):
    issue(etc / '{{ 6 * 7 }} "ü" #', *TLS, subject="/CN={% raw %}: ü\\\\")
    issue(etc / "a\nansible_user: b\u2028c", *TLS)
    issue(etc / "$HOME", *TLS)
    result = adopt(etc)
    (item,) = read_items(result)
    assert item["key"] == ("unsafe", f'{etc}/{{{{ 6 * 7 }}}} "ü" #.key') and len(result["not_adopted"]) == 2
    assert item["request"]["subject"] == ("unsafe", "CN={% raw %}: ü\\\\")


def make_found(**row: object) -> dict:
    proposal = {"item": {"key": "/k"}, "notes": [], "obstacles": [], "protection": None, **row}
    return {"proposals": [proposal], "searched": {"complete": True}, "not_looked_at": ["/x\na: 1"]}


@pytest.mark.parametrize("text", ["\na: 1", "\ra: 1", "\x85a: 1", "\u2028a: 1", '"\\', "\0\x1b\u202e\ufeff", "😀"])
@pytest.mark.parametrize("is_adopted", [True, False])
def test_no_character_leaves_its_value_or_comment(etc, text, is_adopted):
    found = make_found(item={"key": text}, notes=[text, "\ud800"], obstacles=[] if is_adopted else [text])
    assert read_items(write(etc, found)) == [{"key": ("unsafe", text)}] * is_adopted


@pytest.mark.parametrize(
    "row",
    [
        {"item": {"key": "/k", "issuer": {"tasks": "/x"}}},
        {"item": {"key": "/k", "regenerate": "always"}},
        {"item": {"key": "/k", "request": {"subject_alt_name": [{}]}}},
        {"item": {}},
        {"notes": "text"},
        {"protection": []},
    ],
)
def test_a_malformed_proposal_writes_nothing(etc, row):
    with pytest.raises(FormatError):
        write(etc, make_found(**row))
    assert not (etc.parent / "adopt").exists()


def test_bad_input_and_an_incomplete_search_write_nothing(etc):
    issue(etc / "www", *TLS)
    with pytest.raises(HostError):
        adopt(etc, max_files=1)
    with pytest.raises(OptionError):
        write(etc, discovering.look(etc))
    with pytest.raises(OptionError):
        write(etc, make_found(), host="../web1")
    assert not (etc.parent / "adopt").exists()


def test_a_missing_search_path_is_a_warning_in_every_run(etc, reported):
    issue(etc / "www", *TLS)
    found = discovering.look(etc, etc / "typo", propose=True, missing_paths="tell")
    for changed in (True, False):
        result = write(etc, found)
        message = reported.pop()
        assert message.cause.startswith(f"{etc}/typo: is not a directory") and not reported
        assert "keyops_audit_paths" in message.remedy.text
        assert result["changed"] is changed and result["adopted"] == [f"{etc}/www.key"]


@pytest.mark.parametrize("check_mode", [False, True])
def test_a_search_without_any_existing_path_keeps_the_earlier_proposal(etc, check_mode):
    issue(etc / "www", *TLS)
    file = Path(adopt(etc)["file"])
    before = file.read_bytes()
    found = discovering.look(etc / "typo", etc / "www.key", propose=True, missing_paths="tell")
    with pytest.raises(OptionError, match=r"no directory was searched.*/typo: .*/www\.key: .*keyops_audit_paths"):
        write(etc, found, check_mode)
    assert file.read_bytes() == before


def test_an_empty_directory_and_missing_default_paths_are_no_mistake(etc, reported):
    result = write(etc, discovering.look(etc, etc / "srv", propose=True, missing_paths="ignore"))
    assert not reported and result["adopted"] == []
    paths = [etc, etc / "srv"]
    run = problem_ends.call(lambda: write(etc, discovering.look(*paths, propose=True, missing_paths="tell")))
    problem_ends.check("search-path-missing", run, "keyops_audit_paths", lambda _problem: paths.pop())


def test_check_mode_repetition_and_edits(etc, reported):
    issue(etc / "a", *TLS)
    predicted = adopt(etc, check_mode=True)
    assert predicted["changed"] and not (etc.parent / "adopt").exists()
    file = Path(adopt(etc)["file"])
    assert file.read_text() == predicted["diff"]["after"] and not adopt(etc)["changed"]
    issue(etc / "b", *TLS)
    assert len(read_items(adopt(etc))) == 2
    edited = file.read_text().replace("# reload: [SERVICE]", "reload: [nginx]")
    file.write_text(edited)
    assert not adopt(etc)["changed"]
    issue(etc / "c", *TLS)
    result = adopt(etc)
    assert result["file"] == f"{file}.new" and len(read_items(result)) == 3
    assert reported[-1].id == "edited-proposal-kept"
    assert not adopt(etc)["changed"] and file.read_text() == edited
    Path(result["file"]).write_text("mine")
    with pytest.raises(FileError):
        adopt(etc)


def test_what_a_rotation_cannot_keep_is_a_warning_and_a_comment(etc, tmp_path, reported):
    issue(etc / "public", *TLS).key.chmod(0o644)
    issue(etc / "private", *TLS).key.chmod(0o640)
    add_to_keystore(etc / "store.p12").chmod(0o644)
    os.link(issue(etc / "linked", *TLS).certificate, tmp_path / "link")
    for name, extensions in (("tls", TLS), ("code", ("keyUsage=digitalSignature", "extendedKeyUsage=codeSigning"))):
        key = issue(etc / name, *extensions).key
        existing_keys.run("openssl", "pkey", "-in", key, "-traditional", "-out", tmp_path / "traditional")
        key.write_bytes((tmp_path / "traditional").read_bytes())

    result = adopt(etc)

    warnings = {}
    first = reported.copy()
    for message in first:
        path, text = message.cause.split(": ", 1)
        warnings[Path(path).name] = text
        assert f"# WARNING: {text}\n" in Path(result["file"]).read_text()
    assert list(warnings) == ["code.key", "linked.key", "public.key", "store.p12"] and not result["not_adopted"]
    assert "PKCS#8" in warnings["code.key"] and "hard links" in warnings["linked.key"]
    assert all(word in warnings["store.p12"] for word in ("0644", "mode", "group", "refuses"))
    adopt(etc)
    assert reported == first * 2


def test_client_auth_in_a_server_certificate_gets_a_comment(etc, ca):
    issue(etc / "www", "keyUsage=critical,digitalSignature", "extendedKeyUsage=serverAuth,clientAuth", issuer=ca)
    result = adopt(etc)
    assert read_items(result)[0]["request"]["extended_key_usage"] == ["serverAuth", "clientAuth"]
    assert "# public CAs no longer issue clientAuth; remove it" in Path(result["file"]).read_text()
