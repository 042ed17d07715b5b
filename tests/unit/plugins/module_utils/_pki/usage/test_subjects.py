# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Distinguished names as texts: RFC 4514's own examples, and texts that are none."""

from __future__ import annotations

import pytest
import yaml
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import subjects

CN, ORG, OU, DC, UID = (
    *("2.5.4.3", "2.5.4.10", "2.5.4.11"),
    *("0.9.2342.19200300.100.1.25", "0.9.2342.19200300.100.1.1"),
)
PEM = Encoding.PEM
NAMES = {
    "": [],
    "UID=jsmith,DC=example,DC=net": [[(DC, "net")], [(DC, "example")], [(UID, "jsmith")]],
    "OU=Sales+CN=J.  Smith,DC=example": [[(DC, "example")], [(OU, "Sales"), (CN, "J.  Smith")]],
    r"CN=James \"Jim\" Smith\, III": [[(CN, 'James "Jim" Smith, III')]],
    r"CN=Before\0dAfter": [[(CN, "Before\rAfter")]],
    r"CN=Lu\C4\8Di\C4\87": [[(CN, "Lučić")]],
    "CN=Lučić": [[(CN, "Lučić")]],
    r"CN=\ a\ ,O=b\\": [[(ORG, "b\\")], [(CN, " a ")]],
    "cn=a=b #1,2.5.4.10=Example": [[(ORG, "Example")], [(CN, "a=b #1")]],
    "emailAddress=robot@example.com": [[("1.2.840.113549.1.9.1", "robot@example.com")]],
}
#: As people and tools write them, and the same in RFC 4514's form.
AS_TYPED = {
    "/": "",
    **dict.fromkeys(
        ["CN=a, O=b", "CN=a;O=b", " cn = a ,\n o = b ", 'CN="a", O="b"', "/O=b/CN=a", "/o=b / cn=a"], "CN=a,O=b"
    ),
    'CN=server, O="Company, Inc.", C=US': r"CN=server,O=Company\, Inc.,C=US",
    "/C=US/O=Company, Inc./CN=server": r"CN=server,O=Company\, Inc.,C=US",
    r"/CN=host\/ftp.example.com": "CN=host/ftp.example.com",
    r'CN="a\"b\\"': r"CN=a\"b\\",
    'CN=J. "Jim" Smith <jim@example.com>': r"CN=J. \"Jim\" Smith \<jim@example.com\>",
    "CN=#1 Shop": r"CN=\#1 Shop",
    r"CN=a\ , O=b": r"CN=a\ ,O=b",
    "CN=a, S=Texas": "CN=a,ST=Texas",
    "CN=a,O=b+OU=c": "CN=a,O=b+OU=c",
    "/O=b+OU=c/CN=a": "CN=a,O=b+OU=c",
}
NO_NAMES = [
    *("=a", "CN=a,", ",CN=a", "CN=a+", "CN=a\\", "CN=a, ,O=b", "/CN=a/", "CN", "CN=a;", "+CN=a"),
    *("CN=a\\g", "CN=\\ff", "CN=#ff", "CN=a\0", "XY=a", "C=Germany", "CN=a+CN=a", "CN=a\n,", "CN=", "O= ,CN=a"),
]
#: What follows a separator that nobody escaped: the piece that is named, and the dictionary that says what was meant.
STRAYS = {
    "CN=server, O=Company, Inc., C=US": ("Inc.", {"C": "US", "O": "Company, Inc.", "CN": "server"}),
    "CN=Müller, Jörg": ("Jörg", {"CN": "Müller, Jörg"}),
    "CN=a, OU=x, OU=R+D; Tests": ("D", {"OU": ["R+D; Tests", "x"], "CN": "a"}),
    "/O=a/CN=host/ftp.example.com": ("ftp.example.com", {"O": "a", "CN": "host/ftp.example.com"}),
    "server.example.com": ("server.example.com", {"CN": "server.example.com"}),
    "CN=O'Neill, Ann,C=NO": ("Ann", {"C": "NO", "CN": "O'Neill, Ann"}),
    'CN=a, "b, c" ,O=d': ("b, c", {"O": "d", "CN": "a, b, c"}),
}


@pytest.mark.parametrize("text", NAMES)
def test_names(text: str) -> None:
    name = subjects.read(text)
    assert [[(attribute.oid.dotted_string, attribute.value) for attribute in part] for part in name.rdns] == NAMES[text]


@pytest.mark.parametrize("text", NO_NAMES)
def test_no_names(text: str) -> None:
    with pytest.raises(OptionError, match="subject: "):
        subjects.read(text)


@pytest.mark.parametrize("text", AS_TYPED)
def test_names_as_typed(text: str) -> None:
    assert subjects.read(text) == subjects.read(AS_TYPED[text])


@pytest.mark.parametrize("text", STRAYS)
def test_a_piece_without_an_attribute(text: str) -> None:
    """The message names it, and shows a dictionary that works."""
    stray, meant = STRAYS[text]
    with pytest.raises(OptionError) as caught:
        subjects.read(text)
    message, shown = str(caught.value).split("{", 1)
    assert repr(stray) in message
    assert yaml.safe_load("{" + shown) == meant
    assert subjects.read(meant)


def test_a_piece_without_an_attribute_is_named_beside_another_mistake() -> None:
    with pytest.raises(OptionError, match=r"'Inc\.'.*C cannot be 'Germany'"):
        subjects.read("O=Company, Inc., C=Germany")


def test_a_text_and_a_dictionary_say_the_same() -> None:
    assert subjects.read("CN=Robot,OU=Mail,O=Example") == subjects.read({"O": "Example", "OU": "Mail", "CN": "Robot"})
    assert subjects.read("CN=Robot") == subjects.read({"cn": "Robot"}) == subjects.read({"CommonName": "Robot"})


#: By name: what an attribute may be, and what not; the same for every version of cryptography.
LIMITS = {
    "CN": (["a" * 64, "ä" * 32, "ä" * 33, "я" * 64, "鍵" * 64, "Jürgen"], ["", "a" * 65, "ä" * 65, "a\0b"]),
    "C": (["DE"], ["", "DEU", "D1", "Ä"]),
    "O": (["ä" * 64], ["", "a" * 65]),
    "OU": (["ä" * 64], ["a" * 65]),
    "L": (["ä" * 128], ["a" * 129]),
    "ST": (["ä" * 128], ["a" * 129]),
    "serialNumber": (["HRB 12345/7"], ["ä", "a@b", "1" * 65]),
    "emailAddress": (["robot@xn--mller-kva.example"], ["jürgen@example.com", "a" * 256]),
    "DC": (["example"], ["müller", "a" * 64]),
    "title": (["Dr."], ["a" * 65]),
    "2.5.4.42": (["J" * 200], []),
}


def test_a_long_name_in_a_request(workshop) -> None:
    """Beside other attributes, as openssl reads it."""
    name = "Отдел защиты информации и шифрования, почта"
    assert len(name) < 64 < len(name.encode())
    key = ec.generate_private_key(ec.SECP256R1())
    subject = subjects.read({"O": "Example", "CN": name, "UID": "7"})
    request = x509.CertificateSigningRequestBuilder().subject_name(subject).sign(key, hashes.SHA256())
    shown = workshop.run("openssl", "req", "-noout", "-subject", "-nameopt", "utf8", stdin=request.public_bytes(PEM))
    assert shown.decode().strip() == f"subject=O=Example, CN={name}, UID=7"
    assert request.subject == subject


@pytest.mark.parametrize("name", LIMITS)
def test_limits_of_attributes(name: str) -> None:
    good, bad = LIMITS[name]
    for value in good:
        written = subjects.read({name: value}).public_bytes()
        assert value.encode() in written
    for value in bad:
        with pytest.raises(OptionError, match=f"^subject: {name} "):
            subjects.read({name: value})
