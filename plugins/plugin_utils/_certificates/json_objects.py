# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the JSON objects in a CA's untrusted responses, so that mypy checks the names of their members."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TypeVar, cast

_Shape = TypeVar("_Shape", bound=Mapping[str, object])


def read[Shape: Mapping[str, object]](value: object, _shape: type[_Shape]) -> _Shape:
    """Return the value if it is a JSON object, and otherwise an empty one.

    The shape must be a TypedDict whose members are all optional and of the type ``object``. Every JSON object has such
    a shape, and mypy then requires the caller to check each value before using it.
    """
    return cast(Shape, value if isinstance(value, Mapping) else {})
