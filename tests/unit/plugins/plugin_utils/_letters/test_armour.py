# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Letters, replies and codes as mail, chat and the telephone deliver them."""

from __future__ import annotations

import html
import random
import textwrap
from email.message import EmailMessage
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import spoken_code
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters import armour

MESSAGE = armour.Message(b"header", {"records/a/1": random.Random(1).randbytes(600), "shares/a/b": b""})


def as_mail(text, encoding=None):
    mail = EmailMessage()
    mail.set_content(f"Grüße\n{text if encoding else ''}", cte=encoding)
    if not encoding:
        mail.add_attachment(text.encode(), maintype="application", subtype="octet-stream", filename="a.txt")
    return mail.as_bytes()


FORMS = {
    "crlf": lambda text: text.replace("\n", "\r\n").encode(),
    "wrapped": lambda text: "\n".join(part for line in text.splitlines() for part in textwrap.wrap(line, 9)).encode(),
    "one line": lambda text: " ".join(text.split()).encode(),
    "quoted": lambda text: f"On Monday, you wrote:\n{textwrap.indent(text, '> > ')}-- \nAnna".encode(),
    "twice": lambda text: (text + textwrap.indent(text, "> ")).encode(),
    "fenced": lambda text: f"```text\n{text}```".encode(),
    "dashes": lambda text: text.replace("--", "\u2014").encode(),
    "html": lambda text: html.escape(textwrap.indent(text, "> ")).replace("\n", "<br />").encode(),
    "utf-16": lambda text: text.encode("utf-16"),
    "quoted-printable": lambda text: as_mail(text.replace("\n", " \n"), "quoted-printable"),
    "base64": lambda text: as_mail(text, "base64"),
    "attached": as_mail,
}


@pytest.fixture
def path(tmp_path):
    return Path(armour.write(armour.LETTER, MESSAGE, str(tmp_path / "a"), "For anna.")[0])


def read(path):
    return armour.join_parts(armour.read_parts(armour.LETTER, str(path)))


@pytest.mark.parametrize("form", FORMS)
def test_it_survives(path, form):
    path.write_bytes(FORMS[form](path.read_text()))
    assert read(path) == MESSAGE


def test_a_missing_or_changed_line_is_damage(path):
    lines = path.read_text().splitlines()
    for index in range(2, len(lines) - 1):
        for instead in ("", "AB"[lines[index][0] == "A"] + lines[index][1:].swapcase()):
            path.write_text("\n".join([*lines[:index], instead, *lines[index + 1 :]]))
            with pytest.raises(FormatError, match="damaged"):
                read(path)


def test_a_compression_bomb_is_refused(tmp_path):
    bomb = armour.Message(b"", {f"a/{number}": bytes(500_000) for number in range(40)})
    with pytest.raises(FormatError, match="too large"):
        read(armour.write(armour.LETTER, bomb, str(tmp_path / "a"), "")[0])


def test_each_wrong_file_is_named_and_stops_no_other(firm, post):
    firm.replace("office", "anna", "emil")
    letter = post.letter_for("anna")
    assert "misaddressed" in post.answer(letter, as_agent="ben").output
    (reply,) = post.answer(letter).replies
    assert "a reply, not a letter" in post.answer([reply]).output
    (post.inbox / "cut").write_text(reply.read_text()[:900])
    (post.inbox / "letter").write_text(Path(letter[0]).read_text())
    (post.inbox / "Re: your letter.eml").write_bytes(as_mail(reply.read_text() + Path(letter[0]).read_text()))
    result = post.run()
    assert "damaged" in result["problems"][0] and "a letter, not a reply" in result["problems"][1]
    assert [row["step"] for row in result["results"]] == ["take_over"]
    post.deliver([reply])
    assert "duplicate" in post.run()["lines"][0]
    assert sorted(path.name for path in post.inbox.iterdir()) == ["cut", "letter"]


def test_a_code_shows_every_wrong_digit_and_swap():
    code = spoken_code.format_code("0000ffff" + "0123456789abcdef" * 2)
    assert code.startswith("000000 720885 003201") and spoken_code.normalize_code(code.replace(" ", "-")) == code
    for index in (index for index, digit in enumerate(code) if digit != " "):
        swapped = code[:index] + code[index : index + 2][::-1] + code[index + 2 :]
        for typed in (swapped, *(code[:index] + digit + code[index + 1 :] for digit in "0123456789")):
            if typed.replace(" ", "") != code.replace(" ", ""):
                with pytest.raises(FormatError, match=f"group {index // 7 + 1}"):
                    spoken_code.normalize_code(typed)
