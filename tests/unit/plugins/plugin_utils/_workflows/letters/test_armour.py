# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Letters, replies and codes as mail, chat and the telephone deliver them."""

from __future__ import annotations

import html
import os
import random
import textwrap
from email.message import EmailMessage
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import spoken_code
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.letters import armour, saved_mail

MESSAGE = armour.Message(b"header", {"records/a/1": random.Random(1).randbytes(600), "shares/a/b": b""})


def as_mail(text, encoding=None):
    mail = EmailMessage()
    mail.set_content(f"Grüße\n{text if encoding else ''}", cte=encoding)
    if not encoding:
        mail.add_attachment(text.encode(), maintype="application", subtype="octet-stream", filename="a.txt")
    return mail.as_bytes()


def as_html(text, form='<p class="MsoNormal"><span style="font-size:11pt">{}<o:p></o:p></span></p>'):
    lines = [html.escape(line).replace("+", "&#43;").replace("/", "&#x2F;") for line in text.splitlines()]
    return "\n".join(form.format(line) for line in lines)


def as_alternatives(text, markup):
    mail = EmailMessage()
    mail.set_content(text)
    mail.add_alternative(markup, subtype="html", cte="quoted-printable")
    return mail.as_bytes()


def with_attachment(text, attached):
    mail = EmailMessage()
    mail.set_content(text)
    mail.add_attachment(attached, maintype="application", subtype="octet-stream", filename="a")
    return mail.as_bytes()


def nest(text, depth):
    levels = [f"Content-Type: multipart/mixed; boundary=b{level}\n\n--b{level}\n" for level in range(depth)]
    return "".join(levels).encode() + as_mail(text, "base64")


def drop_line(text, index):
    lines = text.splitlines(keepends=True)
    del lines[index]
    return "".join(lines)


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
    "text and html": lambda text: as_alternatives(text, as_html(text)),
    "only html": lambda text: as_alternatives("See the HTML part.", as_html(text)),
    "html in utf-16": lambda text: as_html(text).encode("utf-16"),
    "damaged html": lambda text: as_alternatives(text, as_html(text, "{} [line]<br>")),
    "damaged text": lambda text: as_alternatives(drop_line(text, 3), as_html(text)),
    "text without its beginning": lambda text: with_attachment(drop_line(text, 2), text.encode()),
    "cut quotation": lambda text: (text + textwrap.indent(text[:200], "> ")).encode(),
    "stray brackets": lambda text: f"<anna wrote\n{text}> thanks".encode(),
    "forwarded": lambda text: b"Content-Type: message/rfc822\n\n" + as_mail(text),
    "forwarded as a file": lambda text: with_attachment("See below.", as_mail(text)),
    "after a quoted header": lambda text: f"Content-Transfer-Encoding: base64\n\n{text}".encode(),
    "nested": lambda text: nest(text, saved_mail.MAX_DEPTH),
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


def test_an_intact_message_hides_no_other(path, tmp_path):
    newer = Path(armour.write(armour.LETTER, armour.Message(b"newer", MESSAGE.objects), str(tmp_path / "b"), "")[0])
    text = path.read_text()
    path.write_bytes(with_attachment(text, newer.read_bytes()))
    assert len(armour.read_parts(armour.LETTER, str(path))) == 2
    path.write_bytes(with_attachment(text, drop_line(newer.read_text(), 5).encode()))
    with pytest.raises(FormatError, match="damaged"):
        read(path)


EXCESSES = {
    "24 levels": lambda text: nest(text, saved_mail.MAX_DEPTH + 1),
    "24 levels of": lambda text: b"Content-Type: message/rfc822\n\n" * 5000 + as_mail(text),
    "10000 parts": lambda text: nest(text, 1) + b"--b0\n\n" * saved_mail.MAX_PARTS,
    "1000 blocks": lambda text: text.encode() * 1001,
}


@pytest.mark.parametrize("limit", EXCESSES)
def test_a_limit_is_named(path, limit):
    path.write_bytes(EXCESSES[limit](path.read_text()))
    with pytest.raises(FormatError, match=f"more than {limit}"):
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
    (post.inbox / os.fsdecode(b"odd\n\xfc.eml")).write_bytes(nest("", 1200))
    assert post.answer([*letter, post.inbox / "cut"]).output.startswith(f"Error: {post.inbox / 'cut'}: ")
    result = post.run()
    assert "odd\\u000a\\udcfc.eml: it is a mail with more than 24 levels" in result["problems"][2]
    assert "damaged" in result["problems"][0] and "a letter, not a reply" in result["problems"][1]
    assert [row["step"] for row in result["results"]] == ["take_over"]
    post.deliver([reply])
    assert "duplicate" in post.run()["lines"][0]
    assert sorted(path.name for path in post.inbox.iterdir()) == ["cut", "letter", os.fsdecode(b"odd\n\xfc.eml")]


def test_a_code_shows_every_wrong_digit_and_swap():
    code = spoken_code.format_code("0000ffff" + "0123456789abcdef" * 2)
    assert code.startswith("000000 720885 003201") and spoken_code.normalize_code(code.replace(" ", "-")) == code
    for index in (index for index, digit in enumerate(code) if digit != " "):
        swapped = code[:index] + code[index : index + 2][::-1] + code[index + 2 :]
        for typed in (swapped, *(code[:index] + digit + code[index + 1 :] for digit in "0123456789")):
            if typed.replace(" ", "") != code.replace(" ", ""):
                with pytest.raises(FormatError, match=f"group {index // 7 + 1}"):
                    spoken_code.normalize_code(typed)
