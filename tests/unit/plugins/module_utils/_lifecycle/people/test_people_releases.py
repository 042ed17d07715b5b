# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""How files, pages and certificates appear on the station, and leave it."""

from __future__ import annotations

import errno
import hashlib
import itertools
import os
import shutil
import stat
from pathlib import Path

import pytest
from faults.durable_steps import run_until_step
from key_files.people_station import Station

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileMissing, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import pem


@pytest.fixture
def station(tmp_path):
    return Station(tmp_path)


def get_mode(path):
    return stat.S_IMODE(path.stat().st_mode)


def write_package(station, token):
    """Write a package and remove its key files, as a run does before the release. Return its digest."""
    package = station.prepare(token, ("signature",))
    (row,) = station.pack(package).results
    os.unlink(package["keys"][0]["key"])
    return row["digest"]


def take(path):
    """Remove a file if it exists, and return its content in a list."""
    if not path.exists():
        return []
    content = path.read_bytes()
    path.unlink()
    return [content]


def list_outgoing(station):
    return [name for subdirectory in ("files", "pages") for name in os.listdir(station.directory / subdirectory)]


def test_only_the_certificates_are_public(station):
    station.deliver(station.prepare("a"))
    station.change(publish={"a.pem": station.ca})
    modes = {name: get_mode(station.directory / name) for name in os.listdir(station.directory)}
    assert modes == {"work": 0o700, "delivered": 0o700, "files": 0o700, "pages": 0o700, "certificates": 0o755}
    assert get_mode(station.file("a")) == get_mode(station.page("a")) == 0o600
    assert get_mode(station.directory / "certificates" / "a.pem") == 0o644


@pytest.mark.needs("root")
def test_the_group_of_a_setgid_directory_can_read_files_and_pages(tmp_path):
    station = Station(tmp_path, tmp_path / "share")
    for path in (station.file("a"), station.page("a")):
        path.parent.mkdir(parents=True)
        os.chown(path.parent, 4320, 4321)
        path.parent.chmod(0o2770)
    station.deliver(station.prepare("a"))

    for path in (station.file("a"), station.page("a")):
        assert (get_mode(path.parent), get_mode(path), path.stat().st_gid) == (0o2770, 0o640, 4321)
    assert station.change(withdraw=[str(station.file("a")), str(station.page("a"))]) == {}
    assert list_outgoing(station) == []


def forbid_moves_between_directories(monkeypatch):
    """Make every directory a file system of its own for renaming."""
    rename = os.rename

    def rename_within(source, target, *, src_dir_fd, dst_dir_fd):
        if src_dir_fd != dst_dir_fd or "/" in source + target:
            raise OSError(errno.EXDEV, "another file system")
        rename(source, target, src_dir_fd=src_dir_fd, dst_dir_fd=dst_dir_fd)

    monkeypatch.setattr(os, "rename", rename_within)


def test_a_killed_release_hands_over_each_once_and_the_page_first(station, monkeypatch):
    forbid_moves_between_directories(monkeypatch)
    for number in itertools.count(1):
        token = f"t{number}"
        digest = write_package(station, token)
        ending = run_until_step(lambda token=token: station.release(token), number)
        files, pages = take(station.file(token)), take(station.page(token))
        assert len(files) <= len(pages)
        work = station.inspect()["work"][token]
        assert work["digest"] == digest
        assert work["is_released"] or not pages

        for _repetition in range(2):
            assert station.release(token) == {}
            files += take(station.file(token))
            pages += take(station.page(token))
        assert [hashlib.sha256(file).hexdigest() for file in files] == [digest]
        assert len(pages) == 1
        assert list_outgoing(station) == []
        if not ending.was_killed:
            break
    assert number > 10


@pytest.mark.parametrize("is_withdrawn", [False, True])
def test_a_killed_release_of_several_files_is_completed_or_withdrawn(station, is_withdrawn):
    paths = [station.page("a"), station.file("a"), station.file("b")]
    for number in itertools.count(1):
        package = station.prepare("a", file_names=["a.p12", "b.p12"])
        station.pack(package)
        for key in package["keys"]:
            os.unlink(key["key"])
        written = [(station.work / "a" / "package" / name).read_bytes() for name in ("page", "file.p12", "file-2.p12")]
        ending = run_until_step(lambda: station.release("a", "b"), number)
        if not is_withdrawn:
            taken = [content for path in paths for content in take(path)]
            assert station.release("a", "b") == {}
            taken += [content for path in paths for content in take(path)]
            assert taken == written
            assert os.listdir(station.work / "a" / "package") == ["record.json"]
        assert station.change(withdraw=list(map(str, paths)), clear=["a"]) == {}
        assert list_outgoing(station) == []
        if not ending.was_killed:
            break
    assert number > 10


@pytest.mark.parametrize("is_released", [False, True])
def test_a_package_with_a_record_of_version_1_is_released(station, is_released):
    digest = write_package(station, "a")
    package = station.work / "a" / "package"
    record = canonical.loads((package / "record.json").read_bytes())
    del record["digests"], record["files"]
    record.update(format="keyops-people-package/1", digest=digest, file="", is_released=is_released)
    if is_released:
        record.update(file=str(station.file("a")), page=str(station.page("a")))
        (package / "file.p12").rename(station.file("a").with_name(".a.staged"))
        (package / "page").rename(station.page("a").with_name(".a.staged"))
    (package / "record.json").write_bytes(canonical.dumps(record))

    assert station.inspect()["work"]["a"]["digest"] == digest
    assert station.release("a") == {}
    assert list_outgoing(station) == ["a.p12", "a.txt"]


def test_nothing_of_a_killed_release_outlasts_its_withdrawal(station):
    for number in itertools.count(1):
        write_package(station, "a")
        ending = run_until_step(lambda: station.release("a"), number)
        assert station.change(withdraw=[str(station.file("a")), str(station.page("a"))], clear=["a"]) == {}
        assert list_outgoing(station) == os.listdir(station.work) == []
        if not ending.was_killed:
            break


@pytest.mark.parametrize("locate", [Station.file, Station.page])
def test_a_release_overwrites_nothing(station, locate):
    write_package(station, "a")
    locate(station, "a").write_text("another")
    assert station.release("a") == {"a": "FileError"}
    assert take(locate(station, "a")) == [b"another"]
    assert list_outgoing(station) == []
    assert station.release("a") == {}


def test_a_continued_release_overwrites_nothing(station):
    write_package(station, "a")
    for number in itertools.count(1):
        run_until_step(lambda: station.release("a"), number)
        if station.inspect()["work"]["a"]["is_released"]:
            break
    station.file("a").write_text("another")
    assert station.release("a") == {"a": "FileError"}
    assert take(station.file("a")) == [b"another"]
    assert station.release("a") == {}
    assert station.file("a").exists()


def test_a_file_is_released_only_to_the_stations_directory_and_under_one_name(station, tmp_path):
    write_package(station, "a")
    (tmp_path / "files").mkdir()
    release = {"token": "a", "files": [str(tmp_path / "files" / "a.p12")], "page": str(station.page("a"))}
    assert station.change(release=[release]) == {"a": "StateError"}
    assert station.release("a") == {}
    assert station.change(release=[{**release, "files": [str(station.file("b"))]}]) == {"a": "StateError"}
    assert list_outgoing(station) == ["a.p12", "a.txt"]


@pytest.mark.parametrize("name", ["signature.key", "signature.key.old"])
def test_a_directory_with_a_key_is_not_cleared(station, name):
    (item,) = station.prepare("a", ("signature",))["keys"]
    os.rename(item["key"], station.work / "a" / name)
    write_package(station, "b")
    assert station.change(clear=["a", "b", "never"]) == {"a": "StateError"}
    assert os.listdir(station.work) == ["a"]


def test_names_from_the_vault_reach_no_other_file(station, tmp_path):
    station.change(start=["a"])
    others = [tmp_path / "server.p12", station.directory / "files" / "notes.md", station.directory / "ca.pem"]
    for path in others:
        path.write_text("another")
    paths = [*map(str, others), f"{station.directory}/files/../files/a.p12"]
    errors = station.change(
        withdraw=paths, clear=[".."], start=["../b"], unpublish=["../ca.pem"], publish={"../b.pem": station.ca}
    )
    assert errors == dict.fromkeys([*paths, "..", "../b", "../ca.pem", "../b.pem"], "StateError")
    assert all(path.exists() for path in others)


def test_a_taken_file_is_no_longer_waiting(station):
    station.deliver(station.prepare("a"))
    take(station.file("a"))
    assert station.inspect(station.file("a"), station.page("a"))["waiting"] == [str(station.page("a"))]


@pytest.mark.parametrize("directory", [None, "share"])
def test_a_missing_directory_does_not_count_as_emptied(tmp_path, directory):
    station = Station(tmp_path, directory and tmp_path / directory)
    station.deliver(station.prepare("a"))
    shutil.rmtree(station.directory / "files")
    with pytest.raises(FileMissing, match="mount it"):
        station.inspect(station.file("a"))
    assert station.change(withdraw=[str(station.file("a"))]) == {str(station.file("a")): "FileMissing"}


def test_a_replacement_station_needs_no_directory_of_the_former_one(tmp_path):
    station = Station(tmp_path, tmp_path / "share")
    assert station.inspect(inherited=(station.file("a"),))["waiting"] == []

    station.deliver(station.prepare("b"))
    assert station.inspect(inherited=(tmp_path / "former" / "files" / "a.p12",))["waiting"] == []


def test_a_renamed_station_finds_its_files_and_notices_a_missing_directory(tmp_path):
    station = Station(tmp_path, tmp_path / "share")
    station.deliver(station.prepare("a"))
    assert station.inspect(inherited=(station.file("a"),))["waiting"] == [str(station.file("a"))]

    shutil.rmtree(station.directory / "files")
    with pytest.raises(FileMissing, match="mount it"):
        station.inspect(inherited=(station.file("a"),))


def test_a_rebuilt_station_has_nothing_and_inspection_creates_nothing(station):
    state = station.inspect(station.file("a"))
    assert (state["work"], state["waiting"], state["certificates"]) == ({}, [], {})
    assert (state["directory"], state["work_directory"]) == (str(station.directory), str(station.work))
    assert station.run("change", {"start": ["a"]}, check=True).changed
    assert not station.state.exists()


def test_a_relative_directory_is_refused(tmp_path):
    with pytest.raises(OptionError, match="keyops_people_dir"):
        Station(tmp_path, Path("share")).inspect()


def test_the_address_book_follows_its_changes(station):
    changes = {"publish": {"e1.pem": station.ca}}
    assert [station.run("change", changes).changed for _repetition in range(2)] == [True, False]
    (station.directory / "certificates" / "damaged.pem").write_text("text")
    (station.directory / "certificates" / "README").write_text("text")
    fingerprint = hashlib.sha256(pem.read_single_block(station.ca, pem.CERTIFICATE)).hexdigest()
    assert station.inspect()["certificates"] == {"e1.pem": fingerprint, "damaged.pem": ""}

    changes = {"unpublish": ["e1.pem", "damaged.pem"]}
    assert [station.run("change", changes).changed for _repetition in range(2)] == [True, False]
    assert os.listdir(station.directory / "certificates") == ["README"]
