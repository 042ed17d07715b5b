# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A mypy plugin that reports unknown keys in ``row.get("key")`` for a TypedDict.

mypy accepts any string there, because a TypedDict may have additional keys at run time. In this collection such a
key is a spelling mistake, which would silently read as absent.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from mypy import errorcodes
from mypy.nodes import StrExpr
from mypy.plugin import MethodContext, Plugin
from mypy.plugins.default import DefaultPlugin
from mypy.types import Type, TypedDictType, get_proper_type

MethodHook = Callable[[MethodContext], Type]


class TypedDictKeys(Plugin):
    """Check the key, and then infer the return type as mypy does."""

    def get_method_hook(self, fullname: str) -> MethodHook | None:
        if fullname != "typing.Mapping.get":
            return None
        default_hook = DefaultPlugin(self.options).get_method_hook(fullname)
        return partial(_check_key, default_hook)


def _check_key(default_hook: MethodHook | None, context: MethodContext) -> Type:
    mapping = get_proper_type(context.type)
    if isinstance(mapping, TypedDictType) and context.args and context.args[0]:
        key = context.args[0][0]
        if isinstance(key, StrExpr) and key.value not in mapping.items:
            name = mapping.fallback.type.name
            message = f'TypedDict "{name}" has no key "{key.value}"'
            context.api.fail(message, context.context, code=errorcodes.TYPEDDICT_ITEM)
    if default_hook is None:
        return context.default_return_type
    return default_hook(context)


def plugin(_version: str) -> type[Plugin]:
    """Return the plugin's class; this is mypy's entry point."""
    return TypedDictKeys
