# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A module's zip file gets the controller's bytecode only for the sources that the controller has installed."""

import io
import marshal
import secrets
import sys
import zipfile
import zipimport
import zlib
from pathlib import Path
from types import CodeType
from unittest import mock

import pytest
from ansible.module_utils import errors as ansible_errors

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import call_memory
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import host_bytecode

OWN_FILE = "ansible_collections/keyops/lifecycle/plugins/module_utils/_base/call_memory.py"
INSTALLED = {
    OWN_FILE: Path(call_memory.__file__).read_bytes(),
    "ansible/module_utils/errors.py": Path(ansible_errors.__file__).read_bytes(),
}


def pack(files):
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w") as archive:
        for path, source in files.items():
            archive.writestr(path, source)
    return content.getvalue()


def unpack(content):
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        return {path: archive.read(path) for path in archive.namelist()}


def list_file_names(code):
    nested = [value for value in code.co_consts if isinstance(value, CodeType)]
    return {code.co_filename}.union(*map(list_file_names, nested))


@pytest.mark.parametrize("path", INSTALLED)
def test_an_installed_source_becomes_its_bytecode_without_the_controllers_path(path):
    files = unpack(host_bytecode.convert(pack({path: INSTALLED[path]})))

    assert list(files) == [f"{path}c"]
    code = marshal.loads(files[f"{path}c"][16:])
    assert code == compile(INSTALLED[path], path, "exec", dont_inherit=True)
    assert list_file_names(code) == {f"<payload>/{path}"}


def test_pythons_own_importer_reads_the_bytecode(tmp_path):
    (tmp_path / "module.zip").write_bytes(host_bytecode.convert(pack(INSTALLED)))
    importer = zipimport.zipimporter(f"{tmp_path}/module.zip/ansible/module_utils")
    assert "AnsibleValidationError" in importer.get_code("errors").co_names


@pytest.mark.parametrize(
    "files",
    [
        {path: source + b"edited = True\n" for path, source in INSTALLED.items()},
        {"ansible/module_utils/of_the_user.py": b"value = 1", "ansible/module_utils/data.json": b"{}"},
        {OWN_FILE.replace("call_memory", "__init__"): b""},
        {OWN_FILE: INSTALLED[OWN_FILE], f"{OWN_FILE}c": b"the packer's own bytecode"},
    ],
)
def test_other_files_stay_as_they_are(files):
    assert unpack(host_bytecode.convert(pack(files))) == files


@pytest.mark.parametrize(
    ("supply", "unwrap"), [(host_bytecode.supply_for_call, bytes), (host_bytecode.supply_for_process, zlib.decompress)]
)
def test_a_module_is_converted_once_and_only_when_it_is_used_again(supply, unwrap):
    sources = pack({**INSTALLED, "unique": secrets.token_bytes(8)})
    with mock.patch.object(host_bytecode, "convert", autospec=True, side_effect=host_bytecode.convert) as convert:
        first, second, third = (supply(sources) for _use in range(3))

    assert first == sources
    assert second == third and f"{OWN_FILE}c" in unpack(unwrap(second))
    assert convert.call_count == 1


def test_only_a_path_to_the_controllers_python_is_its_own(tmp_path, monkeypatch):
    (tmp_path / "python3").symlink_to(sys.executable)
    (tmp_path / "wrapper").write_text(f"#!/bin/sh\nexec {sys.executable}")
    monkeypatch.chdir(tmp_path)

    assert host_bytecode.is_own_python(f"{tmp_path}/python3")
    assert not host_bytecode.is_own_python(f"{tmp_path}/wrapper")
    assert not host_bytecode.is_own_python("python3")  # the shell would search its own path
