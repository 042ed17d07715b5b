# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The age identity file format, verified with age-keygen."""

from __future__ import annotations

import codecs
import os
import subprocess

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyUnreadable
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import age


def keygen(*arguments, data=b""):
    return subprocess.run(["age-keygen", *arguments], input=data, capture_output=True, check=True).stdout


def list_recipients(data):
    return keygen("-y", data=data).decode().split()


def test_identities_of_age_keygen_are_read_and_written_unchanged():
    data = b"".join(keygen() for _count in range(5))
    keys = age.list_keys(age.read_lines(data))
    assert list(keys) == list_recipients(data)
    assert [age.encode_identity(key) for key in keys.values()] == data.splitlines()[2::3]


@pytest.mark.parametrize("secret", [b"\xff" * 32, bytes(31) + b"\x01"], ids=["ones", "zeros"])
def test_the_clamped_bits_survive_pkcs8(secret):
    key = key_file.load(key_file.serialize(age.build_key(secret)))
    key_file.validate_and_load(key)
    (line,) = age.read_lines(age.encode_identity(key))
    assert secret in line.key.pkcs8
    assert list_recipients(line.text) == [age.encode_recipient(key.facts.public_key)]


@pytest.mark.parametrize("first", [True, False])
@pytest.mark.parametrize(
    "save",
    [
        lambda data: data.replace(b"\n", b"\r\n"),
        lambda data: codecs.BOM_UTF8 + data,
        bytes.rstrip,
        lambda data: b"# caf\xe9\n\n" + data,
        lambda data: data * 2,
    ],
    ids=["crlf", "bom", "no-final-newline", "comments", "duplicate"],
)
def test_an_edit_keeps_the_other_lines(save, first):
    data = save(keygen())
    ((old_recipient, old),) = age.list_keys(age.read_lines(data)).items()
    new = age.build_key(os.urandom(32))
    new_recipient = age.encode_recipient(new.facts.public_key)

    both = age.add_identity(data, new, first=first)
    assert list_recipients(both)[0 if first else -1] == new_recipient
    assert age.remove_identities(both, {new.facts.key_id}).rstrip() == data.removeprefix(codecs.BOM_UTF8).rstrip()
    rest = age.remove_identities(both, {old.facts.key_id})
    assert list_recipients(rest) == [new_recipient]
    assert old_recipient.encode() not in rest


def test_other_lines_are_named():
    identity = keygen().splitlines()[2]
    problems = {
        b"AGE-PLUGIN-YUBIKEY-1QQQ": age.PLUGIN,
        b"AGE-SECRET-KEY-PQ-1QQQ": age.POST_QUANTUM,
        b"# " + identity: age.COMMENTED_OUT,
        identity.lower(): age.INVALID,
        identity[:-1]: age.INVALID,
        b"\xff\x00": age.INVALID,
    }
    for index in range(len(identity)):
        other = b"P" if identity[index : index + 1] == b"Q" else b"Q"
        problems[identity[:index] + other + identity[index + 1 :]] = age.INVALID
    lines = age.read_lines(b"\n".join(problems))
    assert [line.problem for line in lines] == list(problems.values())
    assert not age.list_keys(lines)
    assert identity.decode() not in repr(lines)


@pytest.mark.parametrize("options", [[], ["--armor"]])
def test_an_encrypted_file_is_refused(options):
    data = keygen()
    command = ["age", "-r", *list_recipients(data), *options]
    encrypted = subprocess.run(command, input=data, capture_output=True, check=True).stdout
    with pytest.raises(KeyUnreadable, match="age --decrypt"):
        age.read_lines(encrypted)


def test_utf_16_is_refused():
    with pytest.raises(KeyUnreadable, match="iconv"):
        age.read_lines(keygen().decode().encode("utf-16"))
