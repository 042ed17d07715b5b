# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the JSON objects in a CA's untrusted responses, so that mypy checks the names of their members."""

from __future__ import annotations

from collections.abc import Mapping
from typing import cast


def read[ShapeT: Mapping[str, object]](value: object, _shape: type[ShapeT]) -> ShapeT:
    """Return the value if it is a JSON object, and otherwise an empty one.

    The shape must be a TypedDict whose members are all optional and of the type ``object``. Every JSON object has such
    a shape, and mypy then requires the caller to check each value before using it.
    """
    return cast(ShapeT, value if isinstance(value, Mapping) else {})
