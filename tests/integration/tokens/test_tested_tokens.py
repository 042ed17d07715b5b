# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The manual's table of tested tokens is what their rehearsals report. A failure prints the rows for the table."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path

import pytest
from hsm import cards, devices, token_host, tokens
from hsm.rehearsals import build_options, read_rows, rehearse
from hsm.token_host import TokenHost
from manual.tutorial import read_sections

pytestmark = pytest.mark.full

OPERATIONS = ("generation", "csr", "rotation", "archiving", "recovery")


@contextmanager
def start_opencryptoki(directory: Path) -> Iterator[TokenHost]:
    with tokens.opencryptoki(directory / "hsm") as store:
        store.pins = tokens.new_pins()
        item = {"uri": store.uri("ops"), "old_so_pin": "87654321", **store.pins}
        item.update(old_pin=None, destroy_objects=None, reinitialize=False)
        assert store.call("hsm_token", tokens=[item], state_dir=str(directory / "setup"))["changed"]
        yield TokenHost(store, "ops", directory / "state")


@contextmanager
def start_myeid(directory: Path) -> Iterator[TokenHost]:
    with cards.myeid(directory / "card") as store:
        yield TokenHost(store, "anna", directory / "state")


TOKENS = {
    "SoftHSM2": lambda directory: nullcontext(token_host.softhsm(directory)),
    "YubiHSM 2": devices.yubihsm,
    "NetHSM": devices.nethsm,
    "TPM": devices.tpm,
    "MyEID": start_myeid,
    "NSS": lambda directory: nullcontext(token_host.nss(directory)),
    "openCryptoki": start_opencryptoki,
}


def format_cell(row: dict) -> str:
    if row["outcome"] not in ("works", "works_with"):
        return {"not_possible": "no", "not_tested": "not tested"}[row["outcome"]]
    parts = [f"`{option}`" for option in row["options"]]
    if "unsigned" in row["detail"]:
        parts.append("unsigned")
    return ", ".join(parts) or "yes"


def format_table_rows(name: str, rows: list[dict]) -> list[str]:
    cells_by_key: dict[str, dict[str, str]] = {}
    for row in rows:
        cells = cells_by_key.setdefault(f"`{row['usage']}`, {row['algorithm']}", dict.fromkeys(OPERATIONS, "never"))
        cells[row["operation"]] = format_cell(row)
    return [f"| {name} | {key} | {' | '.join(cells.values())} |" for key, cells in cells_by_key.items()]


def list_contents(host: TokenHost) -> list[object]:
    """Return the token's objects, also as a stand-in has them, and the host's state files."""
    answer = host.store.call("hsm_info", **build_options(host, rehearse=False))
    in_device = host.list_objects() if isinstance(host, devices.DeviceHost) else []
    return [*answer["results"][0]["tokens"][0]["objects"], *in_device, *sorted(host.state.glob("*/*"))]


@pytest.mark.parametrize("name", TOKENS)
def test_the_table_shows_the_report_and_the_token_is_unchanged(tmp_path: Path, name: str) -> None:
    with TOKENS[name](tmp_path) as host:
        if name in ("YubiHSM 2", "NetHSM", "TPM"):
            assert host.run(host.key("web", usage="signature"))["changed"]
        before = list_contents(host)
        rows = read_rows(rehearse(host))
        table_rows = format_table_rows(name, rows)
        print(*table_rows, sep="\n")
        for row in rows:
            print(row["usage"], row["algorithm"], row["operation"], row["detail"])

        assert list_contents(host) == before

    if name == "openCryptoki":  # It would need wrapping to relabel this key, so no rotation may start.
        (rotation,) = [row for row in rows if (row["usage"], row["operation"]) == ("key_transport", "rotation")]
        assert "the token cannot wrap keys" in rotation["detail"]

    lines = read_sections("docs/reference/token-devices.md")["Kinds of tokens"].splitlines()
    assert [line for line in lines if line.startswith(f"| {name} | `")] == table_rows
