# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The contract of an agent's files. The same tests run on POSIX systems and on Windows, without other test code."""

from __future__ import annotations

import os
import stat
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError, FileMissing
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_directories, safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs.safe_files import NewFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations import location, uri
from keyops_agent import system

CONTENT = b"\r\n" + bytes(range(256))


@pytest.fixture
def directory(tmp_path):
    path = tmp_path / "my keys" / "Łucja"
    safe_files.create_private_directory(str(path))
    return path


@pytest.fixture
def file(directory):
    path = str(directory / "signing.key")
    assert safe_files.write_new([NewFile(path, CONTENT)]) == [True]
    return path


def test_every_byte_is_kept(file):
    assert Path(file).read_bytes() == safe_files.read_file(file) == safe_files.read_key_file(file).content == CONTENT


def test_directory_and_files_are_private(directory, file):
    assert not safe_files.is_open_to_others(str(directory))
    assert not safe_files.is_open_to_others(file)


def test_new_file_overwrites_nothing(directory, file):
    assert safe_files.write_new([NewFile(file, b"new"), NewFile(f"{file}2", b"new")]) == [False, True]
    assert safe_files.read_file(file) == CONTENT
    assert len(os.listdir(directory)) == 2


def test_interrupted_write_leaves_the_old_file(directory, file):
    def interrupt():
        yield b"half"
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        safe_files.replace(NewFile(file, b"new", extra_chunks=interrupt()))
    assert [path.read_bytes() for path in directory.iterdir()] == [CONTENT]


def test_changed_file_is_neither_replaced_nor_removed(file):
    observed = safe_files.read_existing(file)
    protection = safe_files.choose_replacement_protection(observed, None, None, None)
    safe_files.replace_all([NewFile(file, b"second", **protection)], [observed])
    with pytest.raises(FileError, match="changed it meanwhile"):
        safe_files.replace_all([NewFile(file, b"third")], [observed])
    with pytest.raises(FileError, match="changed it meanwhile"):
        safe_files.remove(file, observed)
    assert safe_files.read_file(file) == b"second"


def test_read_only_file_from_a_backup_is_locked_replaced_and_removed(file):
    os.chmod(file, stat.S_IREAD)
    with system.lock_file(file):
        assert safe_files.read_file(file) == CONTENT
    safe_files.replace(NewFile(file, b"new"))
    os.chmod(file, stat.S_IREAD)
    safe_files.remove(file)
    safe_files.remove(file)
    assert safe_files.read_existing(file) is None


def test_file_that_a_scanner_has_open_is_replaced(file):
    with open(file, "rb") as scanned:
        threading.Timer(0.2, scanned.close).start()
        safe_files.replace(NewFile(file, b"new"))
    assert safe_files.read_file(file) == b"new"


def test_only_regular_files_within_the_limit_are_read(directory, file):
    for path, message in ((file, "size limit"), (str(directory), "is a directory"), (os.devnull, "not a regular")):
        with pytest.raises(FileError, match=message):
            safe_files.read_file(path, len(CONTENT) - 1)


def test_missing_tree_is_created_only_on_request(directory):
    path = str(directory / "a" / "b" / "key")
    with pytest.raises(FileMissing):
        safe_files.check_target(path)
    with pytest.raises(FileMissing):
        safe_files.replace(NewFile(path, b""))
    safe_files.check_target(path, created=safe_directories.list_missing_parents(path))
    assert os.listdir(directory) == []
    safe_files.create_missing_parents(path)
    assert safe_files.write_new([NewFile(path, b"")]) == [True]


def test_next_write_removes_an_abandoned_draft(directory, file):
    for name in (safe_directories.generate_temporary_name(), ".keyops-notes"):
        (directory / name).touch()
        os.utime(directory / name, (1e9, 1e9))
    safe_files.replace(NewFile(file, b"new"))
    assert sorted(os.listdir(directory)) == [".keyops-notes", "signing.key"]


def test_second_holder_waits_for_the_lock(file):
    def read_locked():
        with system.lock_file(file):
            return safe_files.read_file(file)

    with ThreadPoolExecutor() as pool:
        with system.lock_file(file):
            second = pool.submit(read_locked)
            assert not wait([second], timeout=0.2).done
        assert second.result() == CONTENT


def test_named_lock_excludes_others_until_its_holder_is_killed(directory):
    def hold(timeout):
        return safe_files.hold_locks(str(directory), ["card"], timeout, lambda _subject, _holder: FileError("busy"))

    program = (
        f"import sys, keyops_agent.system, {safe_files.__name__} as files\n"
        "with files.hold_locks(sys.argv[1], ['card'], 0, OSError): input('!')"
    )
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    command = [sys.executable, "-c", program, directory]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment) as holder:
        assert holder.stdout.read(1) == b"!"
        with pytest.raises(FileError, match="busy"), hold(0):
            pass
        holder.kill()
    with hold(60), hold(0):
        pass


@pytest.mark.parametrize("name", ["con", "Nul.x", "a:b", "Smith Jr.", "..", "a/b\\c", 'A "B" C?'])
def test_any_agent_name_gets_one_directory(directory, name):
    built = system.build_directory_name(name)
    safe_files.create_private_directory(str(directory / built))
    assert os.listdir(directory) == [built]


def test_paths_of_hosts_keep_their_spelling():
    assert location.normalize("/etc//ssl/./a.key") == "/etc/ssl/a.key"
    assert uri.parse("pkcs11:?module-path=/lib/a.so").module_path == "/lib/a.so"


if sys.platform == "win32":
    from keyops_agent import windows_api

    EVERYONE = "D:(A;;FA;;;WD)"

    def test_copy_in_the_profile_becomes_private(directory, file, monkeypatch):
        monkeypatch.setenv("USERPROFILE", str(directory.parent))
        for path in (file, str(directory)):
            windows_api.set_acl(path, EVERYONE)
            assert safe_files.is_open_to_others(path)
        assert system.protect_directory(directory, [file]) == []
        assert not safe_files.is_open_to_others(file)
        assert not safe_files.is_open_to_others(str(directory))

    def test_backup_stays_readable_for_the_next_laptop(directory, file, monkeypatch):
        monkeypatch.setenv("USERPROFILE", str(directory.parent / "home"))
        windows_api.set_acl(file, EVERYONE)
        (warning,) = system.protect_directory(directory, [file])
        assert file in warning
        assert safe_files.is_open_to_others(file)

    def test_file_that_stays_open_is_reported_and_kept(directory, file):
        with open(file, "rb"), pytest.raises(FileError, match="another program has it open"):
            safe_files.replace(NewFile(file, b"new"))
        assert [path.read_bytes() for path in directory.iterdir()] == [CONTENT]

    @pytest.mark.parametrize("name", ["nul", "COM1.key", "key:stream", "key."])
    def test_no_key_is_written_to_a_device_or_stream(directory, name):
        with pytest.raises(FileError, match="does not allow the name"):
            safe_files.write_new([NewFile(f"{directory}\\{name}", CONTENT)])

    def test_card_library_may_have_a_drive():
        assert uri.parse("pkcs11:?module-path=C:/My%20Card/a.dll").module_path == "C:/My Card/a.dll"
