# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select a sample of hosts that has every value of a variable, so that a playbook need not evaluate it for all hosts.

Two hosts have the same value if the variable, and every variable that its templates name, is written the same for both.
Nothing is evaluated here. A host whose value may depend on anything else is always in the sample.
"""

from __future__ import annotations

import re
from collections.abc import Hashable, Iterable, Mapping

from . import duty_logins, variable_names

#: The variable in which a playbook has the samples.
VARIABLE = "__keyops_samples"

#: Stands for the parts of keyops_keys and keyops_people_keys that name issuers, since the rest differs between hosts.
_ISSUERS_OF_KEYS = "issuers of keys"
#: The variables that each sample covers.
_SAMPLES = {
    "inventory_dir": ("inventory_dir",),
    "issuers": ("keyops_issuer", _ISSUERS_OF_KEYS),
    "recovery_groups": ("keyops_recovery_groups",),
    "vault": (duty_logins.VARIABLE, *duty_logins.SEPARATE_VARIABLES.values()),
    "vouched_certificates": ("keyops_vouched_certificates",),
}
_WORD = re.compile(r"\w+")
#: Calls of the lookups that read no variable of a host.
_PLAIN_LOOKUP = re.compile(
    r"""\b(?:lookup|query|q)\(\s*(['"])(?:keyops\.lifecycle\.agents|(?:ansible\.builtin\.)?(?:env|file))\1\s*,"""
)
#: With these words, a template can read a variable that it does not name.
_INDIRECT = frozenset(("lookup", "query", "q", "vars", "hostvars", "include", "import", "extends"))
#: It is the same for all hosts, and as large as the inventory.
_GROUPS = "groups"


def select(hosts: Iterable[tuple[str, Mapping[str, object]]]) -> dict[str, list[str]]:
    """Return each sample's hosts in their given order, from each host's name and unevaluated variables.

    The additional member ``without_keys`` has all hosts that declare no keys.
    """
    samples: dict[str, dict[Hashable, str]] = {name: {} for name in _SAMPLES}
    without_keys = []
    for host, written in hosts:
        keys = written.get("keyops_keys")
        other_lists = [written[name] for name in variable_names.list_key_lists(written)]
        if not (keys or any(other_lists)):
            without_keys.append(host)
        issuers = [_reduce_to_issuers(keys), _reduce_to_issuers(written.get("keyops_people_keys"))]
        issuers += map(_reduce_to_issuers, other_lists)
        variables = {**written, _ISSUERS_OF_KEYS: issuers}
        for name, covered in _SAMPLES.items():
            samples[name].setdefault(identify(host, variables, covered), host)
    hosts_by_sample = {name: list(sample.values()) for name, sample in samples.items()}
    return {**hosts_by_sample, "without_keys": without_keys}


def identify(host: str, variables: Mapping[str, object], names: Iterable[str]) -> Hashable:
    """Return a value that is equal for two hosts only if the named variables have the same values for both."""
    definition = _Definition(variables, names)
    return frozenset(definition.written.items()) if definition.is_complete else host


def _reduce_to_issuers(keys: object) -> object:
    """Return the issuers in an unevaluated list of keys. A template stays whole, because it may yield some."""
    if not isinstance(keys, list):
        return keys
    issuers = [item.get("issuer") if isinstance(item, Mapping) else item for item in keys]
    return [issuer for issuer in issuers if issuer is not None]


class _Definition:
    """How some variables of a host are written, together with those that they use.

    Attributes:
        written: A hashable copy of each of these variables.
        is_complete: Whether the values depend on nothing else that differs between hosts.
    """

    def __init__(self, variables: Mapping[str, object], names: Iterable[str]) -> None:
        self.written: dict[str, Hashable] = {}
        self.is_complete = True
        self._pending = set(names)
        while self._pending and self.is_complete:
            name = self._pending.pop()
            if name in variables and name not in self.written and name != _GROUPS:
                self.written[name] = self._freeze(variables[name])

    def _freeze(self, value: object) -> Hashable:
        """Return a hashable copy of a value, and note the variables that its templates may use."""
        if isinstance(value, Mapping):
            return dict, tuple((self._freeze(name), self._freeze(member)) for name, member in value.items())
        if isinstance(value, (list, tuple)):
            return list, tuple(map(self._freeze, value))
        if isinstance(value, str) and "{" in value:
            words = set(_WORD.findall(_PLAIN_LOOKUP.sub(" ", value)))
            self._pending |= words
            if words & _INDIRECT:
                self.is_complete = False
        if value is None or isinstance(value, (str, int, float)):
            return type(value).__name__, value
        self.is_complete = False  # for example, an encrypted value
        return None
