# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Format a job's metrics for the textfile collector of Prometheus' node exporter."""

from __future__ import annotations

from job_files import Job
from job_keys import ExpiryTimes, count_keys, count_people, escape_name, list_stalled_hosts

#: The name, type and help text of each metric.
METRICS = (
    ("last_run_timestamp_seconds", "gauge", "When the last run started."),
    ("last_success_timestamp_seconds", "gauge", "When the last successful run started."),
    ("last_duration_seconds", "gauge", "How long the last run took."),
    ("last_exit_status", "gauge", "Exit status of the last run, 0 for success."),
    ("secret_id_end_timestamp_seconds", "gauge", "When the job's secret ID expires."),
    ("skipped_runs_total", "counter", "Runs that did not start because the previous run was still in progress."),
    ("keys_archived", "gauge", "Keys that the last run archived."),
    ("keys_present", "gauge", "Keys that were in the vault already."),
    ("keys_refused", "gauge", "Keys that may not be archived."),
    ("keys_pending", "gauge", "Keys that should be in the vault and are not yet."),
    ("keys_rotated", "gauge", "Keys that the last run replaced."),
    ("keys_renewed", "gauge", "Keys that the last run kept and gave a new certificate."),
    ("keys_waiting", "gauge", "Keys whose successor waits for a certificate from the operator."),
    ("keys_failed", "gauge", "Keys for which the last run failed, including lost keys."),
    ("keys_unchanged", "gauge", "Keys that the last run neither replaced nor renewed."),
    ("keys_due", "gauge", "Keys that the last run would have rotated or renewed without check mode."),
    ("people_listed", "gauge", "People in the lists of the last run."),
    ("people_changed", "gauge", "People whose keys, files or certificates the last run changed."),
    ("people_failed", "gauge", "People for whom the last run failed."),
    ("hosts_failed", "gauge", "Hosts on which a task of the last run failed."),
    ("hosts_unreachable", "gauge", "Hosts that did not answer in the last run."),
    ("log_valid", "gauge", "Whether the event log verified, 1 or 0."),
    ("log_problems", "gauge", "Problems of the event log."),
    ("log_head_number", "gauge", "Number of the last event of the log when it last verified."),
    ("log_head_info", "gauge", "Digest of that event."),
)


def format_metrics(job: Job, state: dict, run_metrics: dict, statistics: dict) -> str:
    """Return a scheduled job's metrics in the text format of Prometheus. Every value is a number produced here.

    Args:
        state: The time of the last success and the last verified log event, as saved between runs.
        run_metrics: The values that the job runner measured, such as the duration and the exit status.
        statistics: The counts of keys and hosts and the event log check, from the callback plugin.
    """
    values = collect_values(job, state, run_metrics, statistics)

    lines = []
    for name, metric_type, help_text in METRICS:
        if name not in values:
            continue
        labels = f'name="{job.name}"'
        if name == "log_head_info":
            labels += f',digest="{state["head"]["digest"]}"'

        full_name = f"keyops_job_{name}"
        lines.append(f"# HELP {full_name} {help_text}")
        lines.append(f"# TYPE {full_name} {metric_type}")
        lines.append(f"{full_name}{{{labels}}} {values[name]}")
    return "\n".join(lines) + "\n"


def format_expiry_metrics(job: Job, expiry_times: ExpiryTimes) -> str:
    """Return the expiry time of each certificate in the text format of Prometheus, or nothing if there is none."""
    if not expiry_times:
        return ""
    name = "keyops_job_certificate_expiry_timestamp_seconds"
    lines = [f"# HELP {name} When the certificate of a key expires.", f"# TYPE {name} gauge"]
    for host, keys in sorted(expiry_times.items()):
        for key, expires in sorted(keys.items()):
            labels = f'name="{job.name}",host="{escape_label(host)}",key="{escape_label(key)}"'
            lines.append(f"{name}{{{labels}}} {expires}")
    return "\n".join(lines) + "\n"


def escape_label(value: str) -> str:
    """Return a name as the value of a label."""
    return escape_name(value).replace("\\", "\\\\").replace('"', '\\"')


def collect_values(job: Job, state: dict, run_metrics: dict, statistics: dict) -> dict[str, float]:
    """Return the value of each known Prometheus metric of a scheduled job, by name.

    The values come from the ``state`` saved between runs, the runner's own ``run_metrics``, and the ``statistics``
    that the callback plugin recorded.
    """
    values: dict[str, float] = dict(run_metrics)
    values["last_success_timestamp_seconds"] = state.get("last_success", 0)
    values["skipped_runs_total"] = job.skipped_runs_file.stat().st_size if job.skipped_runs_file.exists() else 0

    groups = {
        "keys": count_keys(statistics),
        "people": count_people(statistics),
        "hosts": statistics.get("hosts") or {},
    }
    for group, counts in groups.items():
        for name, count in counts.items():
            values[f"{group}_{name}"] = int(count)

    stalled = list_stalled_hosts(job, statistics)
    if stalled:
        values["hosts_unreachable"] = values.get("hosts_unreachable", 0) + len(stalled)

    verification = statistics.get("log")
    if verification:
        values["log_valid"] = int(verification["valid"])
        values["log_problems"] = int(verification["problems"])

    head = state.get("head")
    if head:
        values["log_head_number"] = int(head["number"])
        values["log_head_info"] = 1
    return values
