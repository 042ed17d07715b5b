# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compute the layout of the HTML report's charts. The template renders each as SVG and as a table.

Lengths are in the units of the chart's SVG view box, whose width is always 640.
"""

from __future__ import annotations

import bisect
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from ....module_utils._protocol.fleet_audit import HistoryEntry, KeyRow, Outcome
from ..audit.finding_kinds import SEVERITIES

WIDTH = 640
#: In a bar chart: the width of the labels, the height of a row, and the height of a bar.
_LABEL_WIDTH = 180
_ROW_HEIGHT = 34
_BAR_HEIGHT = 20
#: In a column chart: the total height, and the margins for the labels below and to the left.
_HEIGHT = 200
_BOTTOM_MARGIN = 26
_LEFT_MARGIN = 56
#: The most algorithms that get their own colour. The others share one.
_MAX_COLOURED_ALGORITHMS = 6
#: The most past audits in the history chart.
_MAX_AUDITS = 30
#: The elapsed fractions of a cryptoperiod that separate the columns of the age chart, and the columns' labels.
_AGE_BOUNDARIES = (0.25, 0.5, 0.75, 1.0)
_OVERDUE_LABEL = "over"
_AGE_LABELS = ("< 25 %", "< 50 %", "< 75 %", "< 100 %", _OVERDUE_LABEL)


@dataclass(frozen=True)
class Box:
    """A rectangle in a chart.

    Attributes:
        style: The CSS class of its colour.
        label: A description of what it represents, including the count.
    """

    x: float
    y: float
    width: float
    height: float
    style: str
    label: str


@dataclass(frozen=True)
class Text:
    """A label in a chart. ``anchor`` is the value of the SVG attribute text-anchor."""

    x: float
    y: float
    text: str
    anchor: str = "start"


@dataclass(frozen=True)
class Chart:
    """One chart, and a table with the same data.

    Attributes:
        legend: The CSS class and description of each colour.
        columns: The headings of the table.
        rows: The cells of the table.
        lines: The y coordinates of horizontal grid lines.
    """

    name: str
    title: str
    summary: str
    height: float
    boxes: tuple[Box, ...]
    texts: tuple[Text, ...]
    legend: tuple[tuple[str, str], ...]
    columns: tuple[str, ...]
    rows: tuple[tuple[str, ...], ...]
    lines: tuple[float, ...] = ()


class _Segment(NamedTuple):
    """One part of a stacked bar or column. ``style`` is the CSS class of its colour."""

    label: str
    value: int
    style: str


def draw_charts(audit: Outcome, history: Sequence[HistoryEntry]) -> list[Chart]:
    """Lay out the charts of the HTML report, omitting those without data."""
    charts = [
        _draw_usages(audit["keys"]),
        _draw_archive_coverage(audit),
        _draw_ages(audit["keys"]),
        _draw_history(history),
    ]
    return [chart for chart in charts if chart is not None]


def explain_missing_charts(charts: Sequence[Chart], audit: Outcome) -> list[str]:
    """Return one sentence for each chart that the report lacks, explaining why."""
    if audit["summary"]["archived"] is None:
        archive_cause = "No vault was given"
    else:
        archive_cause = "No encryption key was found"

    if audit["policy"]:
        ages_cause = "No key has both a known age and a cryptoperiod"
    else:
        ages_cause = "No policy was given"

    explanations = {
        "usages": "No private key was found, so there is no chart of usages and algorithms.",
        "archive": f"{archive_cause}, so there is no chart of the archive's coverage.",
        "ages": f"{ages_cause}, so there is no chart of ages against cryptoperiods.",
        "history": "This is the first audit that was kept, so there is no chart of findings over time.",
    }
    drawn = {chart.name for chart in charts}
    return [text for name, text in explanations.items() if name not in drawn]


def _draw_usages(keys: Sequence[KeyRow]) -> Chart | None:
    """Lay out a chart with one bar per key usage, divided by algorithm. Return None if there are no keys."""
    counts = Counter((row["usage"] or "unknown", row["algorithm"] or "unreadable") for row in keys)
    if not counts:
        return None

    algorithm_counts = Counter(row["algorithm"] or "unreadable" for row in keys)
    common_algorithms = [name for name, _count in algorithm_counts.most_common(_MAX_COLOURED_ALGORITHMS)]
    rare_algorithms = sorted(set(algorithm_counts) - set(common_algorithms))
    styles = {name: f"c{index}" for index, name in enumerate(common_algorithms)}

    distinct_usages = {usage for usage, _algorithm in counts}
    totals = {usage: _count_total(counts, usage) for usage in distinct_usages}
    usages = sorted(totals, key=lambda usage: -totals[usage])
    largest_total = max(totals.values())

    boxes = []
    texts = []
    for index, usage in enumerate(usages):
        x = float(_LABEL_WIDTH)
        y = index * _ROW_HEIGHT + 6.0
        texts.append(Text(_LABEL_WIDTH - 8, y + 15, usage.replace("_", " "), "end"))
        for algorithm in common_algorithms + rare_algorithms:
            count = counts[usage, algorithm]
            if count:
                width = count / largest_total * (WIDTH - _LABEL_WIDTH - 50)
                boxes.append(
                    Box(x, y, width, _BAR_HEIGHT, styles.get(algorithm, "c6"), f"{usage}, {algorithm}: {count}")
                )
                x += width
        texts.append(Text(x + 6, y + 15, str(totals[usage])))

    legend = [(styles[name], name) for name in common_algorithms]
    if rare_algorithms:
        legend.append(("c6", "other"))
    rows = [(usage, algorithm, str(count)) for (usage, algorithm), count in sorted(counts.items())]
    totals_text = ", ".join(f"{usage.replace('_', ' ')} {totals[usage]}" for usage in usages)
    return Chart(
        name="usages",
        title="Keys by usage and algorithm",
        summary=f"Key locations by usage: {totals_text}.",
        height=len(usages) * _ROW_HEIGHT + 6.0,
        boxes=tuple(boxes),
        texts=tuple(texts),
        legend=tuple(legend),
        columns=("Usage", "Algorithm", "Locations"),
        rows=tuple(rows),
    )


def _count_total(counts: Counter[tuple[str, str]], usage: str) -> int:
    """Return the number of keys with this usage, given the counts by usage and algorithm."""
    return sum(count for (counted_usage, _algorithm), count in counts.items() if counted_usage == usage)


def _draw_archive_coverage(audit: Outcome) -> Chart | None:
    """Lay out a bar that shows how many encryption keys are archived. Return None without a vault or such keys."""
    total = audit["summary"]["encryption_keys"]
    archived = audit["summary"]["archived"]
    if archived is None or not total:
        return None

    segments = (_Segment("archived", archived, "good"), _Segment("not archived", total - archived, "bad"))
    boxes = []
    rows = []
    x = 0.0
    for label, count, style in segments:
        width = count / total * WIDTH
        if count:
            boxes.append(Box(x, 6, width, 40, style, f"{label}: {count}"))
        x += width
        rows.append((label, str(count)))

    caption = Text(0, 74, f"{archived / total:.0%} archived")
    return Chart(
        name="archive",
        title="Archive coverage",
        summary=f"Encryption keys on the hosts that are archived: {archived} of {total}.",
        height=84.0,
        boxes=tuple(boxes),
        texts=(caption,),
        legend=(("good", "archived"), ("bad", "not archived")),
        columns=("Encryption keys", "Number"),
        rows=tuple(rows),
    )


def _draw_ages(keys: Sequence[KeyRow]) -> Chart | None:
    """Lay out a histogram of how much of their cryptoperiod the keys have used. Return None if no key has one."""
    counts: Counter[str] = Counter()
    for row in keys:
        if row["age_days"] is not None and row["period_days"]:
            elapsed_fraction = row["age_days"] / row["period_days"]
            label = _AGE_LABELS[bisect.bisect(_AGE_BOUNDARIES, elapsed_fraction)]
            counts[label] += 1
    without_period = sum(row["period_days"] is None for row in keys)
    if not counts:
        return None

    columns = []
    rows = []
    for label in _AGE_LABELS:
        style = "bad" if label == _OVERDUE_LABEL else "c0"
        columns.append([_Segment(label, counts[label], style)])
        rows.append((label, str(counts[label])))

    summary = f"Past their cryptoperiod: {counts[_OVERDUE_LABEL]}. Without one, or of unknown age: {without_period}."
    return _draw_columns(
        name="ages",
        title="Age against cryptoperiod",
        summary=summary,
        labels=_AGE_LABELS,
        columns=columns,
        legend=(("c0", "within"), ("bad", "past it")),
        headings=("Part of the cryptoperiod", "Locations"),
        rows=tuple(rows),
    )


def _draw_history(history: Sequence[HistoryEntry]) -> Chart | None:
    """Lay out a chart of the findings of recent audits by severity. Return None for fewer than two audits."""
    audits = list(history)[-_MAX_AUDITS:]
    if len(audits) < 2:
        return None

    columns = []
    rows = []
    for audit in audits:
        counts = audit["summary"]["findings"]
        segments = [_Segment(severity, counts.get(severity, 0), severity) for severity in SEVERITIES]
        columns.append(segments)

        row_heading = audit["time"]
        if "limit" in audit:
            row_heading += " (--limit)"
        cells = [str(segment.value) for segment in reversed(segments)]
        rows.append((row_heading, *cells))

    first_date = audits[0]["time"][:10]
    last_date = audits[-1]["time"][:10]
    first_total = sum(audits[0]["summary"]["findings"].values())
    last_total = sum(audits[-1]["summary"]["findings"].values())
    summary = f"{len(audits)} audits: from {first_total} findings on {first_date} to {last_total} on {last_date}."
    limited_count = sum("limit" in audit for audit in audits)
    if limited_count:
        summary += f" {limited_count} of them covered only part of the fleet (--limit)."

    labels = [""] * len(audits)
    labels[0] = first_date
    labels[-1] = last_date
    return _draw_columns(
        name="history",
        title="Findings over time",
        summary=summary,
        labels=labels,
        columns=columns,
        legend=tuple((severity, severity) for severity in reversed(SEVERITIES)),
        headings=("Audit", *reversed(SEVERITIES)),
        rows=tuple(rows),
    )


def _draw_columns(
    name: str,
    title: str,
    summary: str,
    labels: Sequence[str],
    columns: Sequence[Sequence[_Segment]],
    legend: tuple[tuple[str, str], ...],
    headings: tuple[str, ...],
    rows: tuple[tuple[str, ...], ...],
) -> Chart:
    """Compute the rectangles and labels of a stacked column chart for the HTML report.

    Args:
        columns: The stacked parts of each column, bottom first. ``labels`` has the text below each column.
        legend: The CSS class and description of each colour.
        rows: The cells of a table with the same data, whose column titles are ``headings``.
    """
    largest_total = 1
    for segments in columns:
        total = sum(segment.value for segment in segments)
        largest_total = max(largest_total, total)

    top = 16.0
    baseline = float(_HEIGHT - _BOTTOM_MARGIN)
    scale = (baseline - top) / largest_total
    step = (WIDTH - _LEFT_MARGIN) / len(columns)
    column_width = step * 0.76
    last_index = len(columns) - 1

    boxes = []
    texts = [Text(_LEFT_MARGIN - 6, top + 4, str(largest_total), "end"), Text(_LEFT_MARGIN - 6, baseline, "0", "end")]
    for index, segments in enumerate(columns):
        x = _LEFT_MARGIN + index * step + step * 0.12
        y = baseline
        column_name = labels[index] or rows[index][0]
        for label, count, style in segments:
            if count:
                height = count * scale
                y -= height
                boxes.append(Box(x, y, column_width, height, style, f"{column_name}, {label}: {count}"))

        # Narrow columns are thinner than their labels, so the outermost labels are aligned with the chart's edges.
        if index == 0 and len(columns) > 8:
            anchor = "start"
            label_x = x
        elif index == last_index and last_index > 8:
            anchor = "end"
            label_x = x + column_width
        else:
            anchor = "middle"
            label_x = x + step * 0.38
        texts.append(Text(label_x, _HEIGHT - 8, labels[index], anchor))

    return Chart(
        name=name,
        title=title,
        summary=summary,
        height=float(_HEIGHT),
        boxes=tuple(boxes),
        texts=tuple(texts),
        legend=legend,
        columns=headings,
        rows=rows,
        lines=(top, baseline),
    )
