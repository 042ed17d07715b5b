# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep for one run the CA certificates with which an issuer has answered. Installed chains omit the root."""

from __future__ import annotations

from .._ansible import run_notes


def add(ca: str, chain: str) -> None:
    """Note the PEM certificates that the CA of this name has sent itself. The vault's copy must not be noted."""
    if chain and chain not in read(ca):
        run_notes.add(f"chain {ca}", chain)


def read(ca: str) -> list[str]:
    """Return the PEM texts that a CA has sent in this run."""
    return sorted(run_notes.read(f"chain {ca}"))
