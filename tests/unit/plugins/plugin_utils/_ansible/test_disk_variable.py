# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""``keyops_disks`` is read with Ansible's own templar, whichever of its credentials can be evaluated."""

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.disk_variable import UNEVALUATED, DiskVariable

ITEMS = """
secret: right
first: {device: "{{ '/a' }}", passphrase: "{{ secret }}"}
second: {device: /b, key_file: "{{ withheld }}"}
common: ["{{ first }}"]
"""


def read(tmp_path, disks):
    path = tmp_path / "variables.yml"
    path.write_text(f"{ITEMS}keyops_disks: {disks}")
    loader = DataLoader()
    return DiskVariable(Templar(loader=loader), loader.load_from_file(str(path), trusted_as_template=True))


@pytest.mark.parametrize(
    "disks",
    [
        '["{{ first }}", "{{ second }}"]',
        '"{{ common + [second] }}"',
        '["{{ first }}", "{{ dict(second) }}"]',
    ],
)
def test_an_undefined_credential_concerns_only_its_own_disk(tmp_path, disks):
    variable = read(tmp_path, disks)
    assert variable.read()[1] == {"device": "/b", "passphrase": UNEVALUATED}
    assert variable.read_without_credentials() == [{"device": "/a"}, {"device": "/b"}]
    assert variable.read_credential("/a") == {"passphrase": "right"}
    with pytest.raises(OptionError, match=r"keyops_disks\.key_file: .*'withheld' is undefined"):
        variable.read_credential("/b")


def test_only_literal_credentials_are_passed_on(tmp_path):
    variable = read(tmp_path, '["{{ first }}", {device: /c, key_file: /k, mistyped: 1}]')
    expected = [{"device": "/a", "passphrase": UNEVALUATED}, {"device": "/c", "key_file": "/k", "mistyped": 1}]
    assert variable.read() == expected


def test_an_undefined_device_is_an_error(tmp_path):
    with pytest.raises(OptionError, match="'missing' is undefined"):
        read(tmp_path, '[{device: "{{ missing }}"}]').read()
