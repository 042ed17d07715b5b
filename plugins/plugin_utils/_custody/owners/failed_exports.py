# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the exports that have failed while others have succeeded, and name the keys that must stay for them."""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils._base import remedies
from ....module_utils._base.errors import FormatError, KeyopsError
from ....module_utils._base.formats import canonical
from ....module_utils._lifecycle.export import export_failures
from ....module_utils._lifecycle.export.export_failures import ExportFailures
from ....module_utils._protocol.key_export import ExportItem, FactsRow, Failures, Row
from ..._ansible.failures import Failure
from ..._ansible.host_reply import HostFailed, explain_malformed_reply


def add_reported(failures: ExportFailures, reply: Failures, export_count: int) -> None:
    """Add the errors in a host's reply, or raise FormatError if it is malformed."""
    with explain_malformed_reply("its errors"):
        failed = reply.get("failed", []) if isinstance(reply, dict) else None
        if not isinstance(failed, list):
            raise FormatError("they are not a list")
        for export in failed:
            canonical.check_fields(export, {"position": int, "error": dict}, "a failed export")
            fields = {"class": str, "message": str, "remedies": list}
            canonical.check_fields({"remedies": [], **export["error"]}, fields, "an error")
            if not 0 <= export["position"] < export_count:
                raise FormatError("an error belongs to no export")
            failures.errors[export["position"]] = HostFailed(Failure.of_row(export["error"]).build_result())


def join_by_class(items: Sequence[ExportItem], failures: ExportFailures) -> list[KeyopsError]:
    """Return one error for each class among the failures, in the order of the exports."""
    messages_by_class: dict[str, dict[int, str]] = {}
    for position, error in sorted(failures.errors.items()):
        messages_by_class.setdefault(Failure.of_error(error).error_class, {})[position] = str(error)
    errors: list[KeyopsError] = []
    for error_class, messages in messages_by_class.items():
        steps = remedies.list_steps(failures.errors[position].remedy for position in messages)
        failure = Failure(export_failures.join_messages(items, messages), error_class, remedies=steps)
        errors.append(HostFailed(failure.build_result()))
    return errors


def list_needed_keys(
    items: Sequence[ExportItem], failures: ExportFailures, keys: Sequence[FactsRow], rows: Sequence[Row]
) -> list[str]:
    """Return the paths of the exported keys that a failed export has too, or whose export only its keys can open."""
    failed_ids = {key["key_id"] for key in keys if key["position"] in failures}
    needed: set[str] = set()
    for position in failures.errors:
        needed.update(key["key"] for key in items[position]["keys"])
    for row in rows:
        is_locked = not failed_ids.isdisjoint(row["_recipients"] or ())
        needed.update(key["key"] for key in row["keys"] if is_locked or key["key_id"] in failed_ids)
    return sorted(needed)
