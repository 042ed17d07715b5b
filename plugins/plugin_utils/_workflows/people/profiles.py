# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The profiles of people's files: those of exports, and one for programs that take a single key from a file."""

from __future__ import annotations

from dataclasses import dataclass

from ....module_utils._base.errors import OptionError
from ....module_utils._base.remedies import offer
from ....module_utils._lifecycle.pkcs12 import export_profiles

DEFAULT = "windows"
VARIABLE = "keyops_people_profile"


@dataclass(frozen=True)
class Profile:
    """How a delivery is written. ``export_profile`` names its algorithms."""

    export_profile: str
    has_file_per_key: bool = False


PROFILES = {
    **{name: Profile(name) for name in export_profiles.PROFILES},
    "mobile": Profile("legacy", has_file_per_key=True),  # older phones cannot decrypt AES
}


def read_default(value: object) -> str:
    """Return the name of the profile for the rows that have none."""
    name = str(value or DEFAULT).lower()
    if name not in PROFILES:
        remedy = offer(f"it must be one of {', '.join(PROFILES)}", "correct")
        raise OptionError(f"{VARIABLE}: it is not a known profile", remedy)
    return name
