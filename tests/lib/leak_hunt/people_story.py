# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A delivery by the playbook people, with host2 as the station. Afterwards, its secrets may be nowhere in plaintext."""

from __future__ import annotations

from encrypted_data.mail_device import open_page
from key_files.post_quantum_files import openssl
from leak_hunt.needles import Secret
from leak_hunt.world import World

#: The prefix of the names of the delivery's secrets.
NAME = "person"
#: The issuer of one of host2's keys. A copy would put the CA's passphrase into a further file.
_ISSUER = "{{ (keyops_keys | selectattr('key', 'search', '/issued[.]') | first).issuer }}"
_PRIVATE_KEY_END = b"-----END PRIVATE KEY-----\n"


def play(world: World) -> None:
    """Deliver an encryption key and a signing key in one run, and add them and their password to the secrets."""
    help_desk = world.base / "search" / "helpdesk"
    key, certificate = help_desk.with_suffix(".key"), help_desk.with_suffix(".pem")
    openssl("req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/CN=Desk", "-keyout", key, "-out", certificate)
    variables = {
        "keyops_hosts": "host2",
        "keyops_people": [{"id": "1001", "name": "Anna Berg", "email": "anna@example.com"}],
        "keyops_people_keys": [
            {"purpose": "smime_encryption", "algorithm": "rsa-2048"},
            {"purpose": "smime_signing", "algorithm": "ec-p256"},
        ],
        "keyops_people_passwords_to": str(certificate),
        "keyops_issuer": _ISSUER,
    }
    world.play("keyops.lifecycle.people", "-e", f"@{world.write('people.yml', variables)}", "--diff", debug=True)

    directory = world.fleet.root("host2") / "var/lib/keyops/people"
    (page,) = (directory / "pages").iterdir()
    fields = open_page(page, key)
    password = fields["Password"]
    world.add_passphrase(NAME, password)
    world.secrets.append(Secret(f"{NAME}: passphrase without hyphens", password.replace("-", "").encode(), "text"))

    file = directory / "files" / fields["File"]
    text = openssl("pkcs12", "-in", file, "-nocerts", "-noenc", "-passin", "stdin", stdin=password.encode())
    for block in text.split(_PRIVATE_KEY_END)[:-1]:
        world.add_key(f"{NAME} key", block[block.index(b"-----BEGIN") :] + _PRIVATE_KEY_END, None)
