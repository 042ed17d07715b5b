# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Install packages from conda-forge with py-rattler, for tests/tools/conda-forge.

conda_install.py DIRECTORY 'PACKAGE=VERSION...' CACHE_DIRECTORY PLATFORM

An empty PLATFORM means this machine's.
"""

from __future__ import annotations

import asyncio
import sys
from pathlib import Path

import rattler


async def install(prefix: Path, packages: list[str], cache: Path, platform_name: str) -> None:
    platform = rattler.Platform(platform_name) if platform_name else rattler.Platform.current()
    gateway = rattler.Gateway(cache_dir=cache / "index")
    virtual_packages = rattler.VirtualPackage.detect()
    records = await rattler.solve(
        ["conda-forge"], packages, platforms=[platform, "noarch"], gateway=gateway, virtual_packages=virtual_packages
    )
    await rattler.install(records, prefix, cache_dir=cache / "packages", platform=platform, show_progress=False)


if __name__ == "__main__":
    asyncio.run(install(Path(sys.argv[1]), sys.argv[2].split(), Path(sys.argv[3]), sys.argv[4]))
