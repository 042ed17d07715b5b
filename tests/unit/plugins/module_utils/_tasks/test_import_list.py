# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The list of an import is read as spreadsheets save it, and no message quotes it."""

from __future__ import annotations

import tempfile
from pathlib import Path

import pytest
from key_files import list_encodings

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.archiving import (
    import_files,
    import_list,
    import_owners,
)

TEXT = 'file,owner,password\na.pfx,Jörg,"s3cret,;""€"\nb.pfx,,007\n'
ROWS = [("a.pfx", "Jörg", 's3cret,;"€'), ("b.pfx", "", "007")]
SEMICOLONS = 'File;Owner;Password\r\na.pfx;Jörg;"s3cret,;""€"\r\nb.pfx;;007\r\n'
FORMS = {
    **{name: TEXT.encode(name) for name in ("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32")},
    "Excel in Germany": SEMICOLONS.encode("utf-8-sig"),
    "sep=": f"sep=;\r\n{SEMICOLONS}".encode("utf-8-sig"),
    "Unicode text": SEMICOLONS.replace(";", "\t").replace(",\t", ",;").encode("utf-16"),
    "classic Mac": TEXT.replace("\n", "\r").encode(),
    "title and empty rows": f"Old keys,,\n,,\n{TEXT}\n,,\n".encode(),
    "PowerShell 5": (
        '#TYPE X\n"password","note","file","owner"\n"s3cret,;""€","a\nb","a.pfx","Jörg"\n"007","","b.pfx",\n'
    ).encode(),
    "typed": 'file, owner, password\na.pfx , Jörg, "s3cret,;""€"\nb.pfx, , 007'.encode(),
    "header repeated": TEXT.replace("b.pfx", "file,owner,password\nb.pfx").encode(),
}


def read(tmp_path: Path, content: bytes, encoding: str | None = None) -> list[import_list.Row]:
    (tmp_path / "list.csv").write_bytes(content)
    return import_list.read(str(tmp_path / "list.csv"), encoding)[0]


@pytest.mark.parametrize("form", FORMS)
def test_forms(tmp_path: Path, form: str) -> None:
    assert [(row.file, row.owner, row.password) for row in read(tmp_path, FORMS[form])] == ROWS


def test_lines_and_passwords(tmp_path: Path) -> None:
    rows = read(tmp_path, b'Keys\nfile,owner,password,note\na,b, c ,"x\ny"\n\nd,e,"=""007"""\nf\n')
    assert [(row.line, row.passwords) for row in rows] == [(3, [" c ", "c"]), (6, ['="007"', "007"]), (7, [""])]


def test_a_no_break_space_makes_no_other_owner(tmp_path: Path) -> None:
    (row,) = read(tmp_path, "file,owner,password\na.pfx,Anna\xa0Berg,a\xa0b\n".encode())
    assert (row.owner, row.password) == ("Anna Berg", "a\xa0b")


@pytest.mark.parametrize(
    "text",
    [
        "file,password\na.pfx,s3cret\n",
        "Password;File;\ns3cret;a.pfx;\n",
        "file,user,password,owner\na.pfx,anna,s3cret,\n",
    ],
)
def test_the_owner_is_optional(tmp_path: Path, text: str) -> None:
    path = tmp_path / "list.csv"
    path.write_text(text)
    path.chmod(0o600)
    assert import_list.read(str(path)) == ([import_list.Row(2, "a.pfx", "", "s3cret")], [])


@pytest.mark.parametrize(
    ("corrected", "owner"),
    [("file,owner,password\na.pfx,anna,s3cret\n", "anna"), ("file,user,owner,password\na.pfx,anna,,s3cret\n", "")],
    ids=["renamed", "added"],
)
def test_an_unknown_column_needs_an_owner_column(tmp_path: Path, corrected: str, owner: str) -> None:
    path = tmp_path / "list.csv"
    path.write_text("file,user,password\na.pfx,anna,s3cret\n")
    with pytest.raises(OptionError, match="add an empty column owner"):
        import_list.read(str(path))

    path.write_text(corrected)
    rows, _advice = import_list.read(str(path))
    assert rows == [import_list.Row(2, "a.pfx", owner, "s3cret")]


@pytest.mark.parametrize(
    "cell",
    [
        "Anna O'Berg <O'Berg@Example.com>",
        '"Berg, Anna" <o\'berg@example.com>;',
        "<o'berg@example.com>",
        "Anna @ Sales < o'berg@example.com > (left in 2019)",
        "'o'berg@example.com' <mailto:o'berg@example.com>",
    ],
)
def test_a_name_with_an_address_stands_for_the_address(cell: str) -> None:
    assert import_owners.choose_owner({2: cell, 3: "o'berg@example.com", 4: ""}, []) == "o'berg@example.com"


@pytest.mark.parametrize("cell", ["#ops", "#4711", "Nan", "Null", "007", "Anna <Sales>", "ANNA@example.com", "李"])
def test_other_owners_are_kept_as_written(cell: str) -> None:
    assert import_owners.choose_owner({2: cell}, []) == cell


@pytest.mark.parametrize(
    "cell",
    [
        *("#N/A", "#REF!", "#NAME?", "#DIV/0!", "#NV", "#ЗНАЧ!", "#####", "Err:502", "N/A", "NULL", "0", "-", "?"),
        "?ukasz",
        *("Anna <anna@example.com>; Ben <ben@example.com>", "anna@example.com, Ben <ben@example.com>"),
    ],
)
def test_a_cell_without_one_owner_is_reported_by_its_line(cell: str) -> None:
    with pytest.raises(OptionError, match="the owner in line 3 "):
        import_owners.choose_owner({2: "anna", 3: cell}, [])


@pytest.mark.parametrize(
    "content",
    [
        b"",
        b"a.pfx,anna,s3cret\n",
        b"file,owner\na.pfx,s3cret\n",
        b"file,password\na.pfx,anna,s3cret\n",
        b"file,owner,password\n",
        b"file,owner,password,password\na.pfx,anna,s3cret,s3cret\n",
        b"file,owner,password\na.pfx,anna,s3cret,s3cret\n",
        b'file,owner,password\na.pfx,anna,"s3cret\nb.pfx,ben,s3cret\n',
        b"PK\x03\x04s3cret",
        b"$ANSIBLE_VAULT;1.1;AES256\n",
    ],
)
def test_what_is_ambiguous_is_refused_without_quoting_it(tmp_path: Path, content: bytes) -> None:
    with pytest.raises(OptionError) as caught:
        read(tmp_path, content)
    assert "s3cret" not in str(caught.value).replace(str(tmp_path), "")


@pytest.mark.parametrize("mark", ["", "\ufeff"])
@pytest.mark.parametrize("encoding", list_encodings.UNICODE)
def test_unicode_needs_no_declaration(tmp_path: Path, encoding: str, mark: str) -> None:
    rows = read(tmp_path, f"{mark}file,owner,password\nSøren.pfx,Łukasz,Ærø\n".encode(encoding))
    assert rows == [import_list.Row(2, "Søren.pfx", "Łukasz", "Ærø")]


@pytest.mark.parametrize(("encoding", "name"), list_encodings.NAMES_IN_CODE_PAGES)
def test_an_owner_in_a_code_page_is_refused_until_it_is_declared(tmp_path: Path, encoding: str, name: str) -> None:
    content = f"file,owner,password\na.pfx,{name},{name}\n".encode(encoding)
    (row,) = read(tmp_path, content)
    with pytest.raises(OptionError, match=r"the owner in line 2 .*CSV UTF-8, or set encoding"):
        import_owners.choose_owner({row.line: row.owner}, [])

    assert read(tmp_path, content, encoding) == [import_list.Row(2, "a.pfx", name, name)]


def test_an_unknown_encoding_is_refused(tmp_path: Path) -> None:
    with pytest.raises(OptionError, match=r"keyops_import_encoding.*'ANSI' is not a known encoding"):
        read(tmp_path, TEXT.encode(), "ANSI")


@pytest.mark.controller
def test_a_list_that_every_user_can_read_is_a_problem():
    from plays import problem_ends

    with tempfile.TemporaryDirectory(dir="/tmp") as directory:
        path = Path(directory, "list.csv")
        path.write_text("file,owner,password\na.pfx,anna,x\n")
        path.chmod(0o644)
        run = problem_ends.call(lambda: messages.report(*import_list.read(str(path))[1]))
        assert run({}).succeeded

        path.parent.chmod(0o755)
        problem_ends.check("import-list-world-readable", run, "chmod o-r", lambda _problem: path.chmod(0o640))


def test_an_unlisted_pkcs12_file_is_named_whatever_its_extension(workshop):
    files = ("-inkey", workshop.key("ec"), "-out", workshop.keys / "old.pfx.bak")
    workshop.run("openssl", "pkcs12", "-export", "-nocerts", "-passout", "pass:x", *files)
    (workshop.keys / "list.csv").write_text(TEXT, encoding="utf-8")

    source = import_files.read_source(str(workshop.keys), str(workshop.keys / "list.csv"))

    assert import_files.find_unlisted_pkcs12(source) == ["old.pfx.bak"]
