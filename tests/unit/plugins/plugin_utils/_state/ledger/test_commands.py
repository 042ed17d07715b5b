# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A shell and then Ansible read a printed command as it was meant, and one file builds all such commands."""

import ast
import re
import subprocess
from pathlib import Path

import pytest
from ansible import template
from ansible.cli.arguments import option_helpers
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader
from ansible.parsing.splitter import parse_kv

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import commands

ROOT = Path(commands.__file__).resolve().parents[4]
ODD_NAMES = [
    *("Clone of web1", "web1:web2", "fe80::1", "web1,web2", " web1", "web*", "web?", "web[12]", "web[0]"),
    *("!web1", "&web1", "~web1", "@web1", "-web1", "!web.", "!a, b", "it's", 'a "b"', r"a\tb", "$HOME;`x`", "büro"),
    "servers",  # also the name of a group
]


@pytest.fixture(scope="module")
def inventory():
    manager = InventoryManager(DataLoader(), parse=False)
    manager.add_group("servers")
    for name in ["web1", "web2", "Clone", "!web12"]:
        manager.add_host(name, "servers")
    for name in ODD_NAMES:
        manager.add_host(name, "all")
    manager.reconcile_inventory()
    return manager


def read_command(command):
    """Give a command to the shell, and the resulting arguments to the options of ansible-playbook."""
    script = command.replace("ansible-playbook", r"printf '%s\0'", 1)
    output = subprocess.run(["sh", "-c", script], check=True, capture_output=True, encoding="utf-8").stdout
    parser = option_helpers.create_base_parser("ansible-playbook")
    option_helpers.add_inventory_options(parser)
    option_helpers.add_runtask_options(parser)
    parser.add_argument("playbook")
    return parser.parse_args(output.split("\0")[:-1])


def read_variable(argument):
    """Read the argument of ``-e`` as Ansible does, which trusts its templates."""
    argument = template.trust_as_template(argument)
    return DataLoader().load(argument) if argument.startswith("{") else parse_kv(argument)


@pytest.mark.parametrize("name", ["web1", *ODD_NAMES])
def test_a_command_selects_exactly_its_host(inventory, name):
    variable = commands.format_variable("keyops_host", name)
    options = read_command(commands.format_command(["/my inventory"], "rotate", variable, limit=[name]))

    assert options.inventory == ["/my inventory"]
    assert [read_variable(argument) for argument in options.extra_vars] == [{"keyops_host": name}]
    inventory.subset(options.subset)
    assert [host.name for host in inventory.get_hosts("all")] == [name]


def test_a_pattern_selects_several_hosts_beside_a_group(inventory):
    pattern = commands.format_pattern(["!web1", "Clone of web1"], ["web[2]*"])
    selected = inventory.get_hosts(pattern, ignore_limits=True)
    assert {host.name for host in selected} == {"web2", "!web1", "Clone of web1"}


def test_plain_values_are_not_quoted():
    variable = commands.format_variable("keyops_rotate_key_ids", ["ab", "cd"])
    assert commands.format_command(["hosts.yml"], "rotate", variable, limit=["web1"]) == (
        "ansible-playbook -i hosts.yml keyops.lifecycle.rotate -e keyops_rotate_key_ids=ab,cd --limit web1,"
    )


def test_a_list_with_an_odd_member_stays_a_list():
    places = ["/etc/a,b.key", "/etc/my keys/c.key"]
    assert read_variable(commands.format_variable("places", places)) == {"places": places}


@pytest.mark.parametrize("text", ["{{ 7 * 191 }}", "{% if 1 %}a{% endif %}", "{# b #}", "#jinja2:trim_blocks:True\na"])
def test_ansible_evaluates_no_value(text):
    values = {"host": text, "places": ["/a.key", text], "keys": [{"key": text}]}
    variables = [commands.format_variable(name, values[name]) for name in ("host", "places")]
    variables.append(commands.format_variables({"keys": values["keys"]}))

    arguments = read_command(commands.format_command([], "request", *variables)).extra_vars

    templar = template.Templar(DataLoader())
    assert [templar.template(read_variable(argument)) for argument in arguments] == [
        {name: value} for name, value in values.items()
    ]


#: An option, a variable or a command that is followed by a computed value, which stands here as ``{}``.
BUILT_IN_PYTHON = re.compile(
    r"""(?:(?<![\w-])-e|--limit)[ =]['"]?\{\w*\}|keyops_\w+=['"]?\{"""
    r"|^(?:-e|--limit)$|ansible-playbook (?:-i|keyops\.|\{)"
)
BUILT_IN_JINJA = re.compile(
    r"""(?:(?<![\w-])-e |--limit[ =]|keyops_\w+=|ansible-playbook )(?:['"]?\{\{|['"] *[~+])|ansible-playbook -i"""
)
OTHER_USES = {
    # These run on hosts, which do not get the controller's code. Their only values are key IDs.
    "module_utils/_lifecycle/key_access/removal_reasons.py",
    "module_utils/_pki/ca/crl_sets.py",
    "module_utils/_data_recovery/decryption/outlook/mails.py",  # an option of readpst
    "plugin_utils/_ansible/batch_sizes.py",  # examples with the constant name of a variable
    "plugin_utils/_tasks/fleet_audit.py",  # quotes the limit of the run in a note
}


def list_texts(source):
    """Return the strings of a Python file that are not documentation, with ``{}`` for each computed part."""
    texts = []
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.JoinedStr):
            texts.append("".join(part.value if isinstance(part, ast.Constant) else "{}" for part in node.values))
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and "\n" not in node.value:
            texts.append(node.value)
    return texts


def test_no_other_python_file_builds_an_option():
    builders = set()
    for path in (ROOT / "plugins").rglob("*.py"):
        source = path.read_text()
        is_candidate = re.search(r"""--limit|["' (]-e\b|keyops_\w+=|ansible-playbook """, source)
        if is_candidate and any(BUILT_IN_PYTHON.search(text) for text in list_texts(source)):
            builders.add(str(path.relative_to(ROOT / "plugins")))
    assert builders == {"plugin_utils/_state/ledger/commands.py", *OTHER_USES}


def test_no_role_or_playbook_builds_an_option():
    paths = [*ROOT.glob("playbooks/**/*.yml"), *ROOT.glob("roles/*/tasks/**/*.yml"), *ROOT.glob("roles/*/vars/*.yml")]
    lines = [line for path in paths for line in path.read_text().splitlines() if not line.lstrip().startswith("#")]
    assert len(lines) > 1000
    assert not [line for line in lines if BUILT_IN_JINJA.search(line)]
