# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
argument_specs:
  main:
    short_description: Renew and archive keys, and verify the event log, on a schedule, with systemd or cron
    description:
      - Runs playbooks on the controller on a schedule, with systemd timers if systemd is PID 1, and otherwise with cron. Run the
        role on the controller, as root.
      - A runner prevents overlapping runs of a job, enforces a timeout, keeps a log, and writes metrics for the textfile
        collector of the Prometheus node exporter. It passes the head of the event log to the next run as
        C(keyops_expected_heads), so that a truncated log is detected.
    options:
      keyops_schedule_jobs:
        description: The jobs.
        type: list
        elements: dict
        default: []
        options:
          name:
            description: Name of the job, used in its file names and as the label of its metrics.
            type: str
            required: true
          state:
            description:
              - V(absent) removes the job's timer or crontab, its configuration and its metrics. Its logs and its state, including
                the head of the event log, are kept.
            type: str
            choices: [present, absent]
            default: present
          playbook:
            description:
              - The playbook, such as V(keyops.lifecycle.apply), V(keyops.lifecycle.people) or V(keyops.lifecycle.verify_log), or
                the path of one of yours. The default only archives existing keys, and renews nothing.
            type: str
            default: keyops.lifecycle.archive
          inventory:
            description: Absolute paths of the inventories.
            type: list
            elements: path
            default: []
          user:
            description:
              - The user that runs the job. With a SQLite vault, use the owner of its file. The default is
                C(keyops_schedule_user).
            type: str
          on_calendar:
            description: The schedule, as in C(OnCalendar) of C(systemd.timer). Required with systemd.
            type: str
            default: ""
          cron:
            description:
              - The schedule, as five fields of C(crontab(5)) or one of V(@hourly), V(@daily), V(@weekly) and V(@monthly).
                Required with cron. A schedule that cron would reject or never run is refused.
            type: str
            default: ""
          jitter:
            description: Maximum random delay in seconds, so that the jobs of several controllers do not start at the same time.
            type: int
            default: 0
          timeout:
            description: >-
              Seconds after which the run is terminated and counts as failed. A host whose step stays silent for a tenth of this time
              is unreachable, unless C(keyops_step_timeout) sets other seconds.
            type: int
            default: 3600
          directory:
            description: >-
              The working directory; V(/) if it is empty. Set it to the project's directory, where Ansible finds C(ansible.cfg), and where
              relative paths such as that of the recovery agents start.
            type: path
            default: ""
          arguments:
            description: >-
              Further arguments of C(ansible-playbook), such as V(--limit=mail) or V(--vault-password-file=/etc/keyops/pass).
              Those that set variables are refused, because everybody can read the process list.
            type: list
            elements: str
            default: []
          variables:
            description: Variables for the playbook. They are written to a file, so they must not contain secrets.
            type: dict
            default: {}
          environment:
            description: Environment variables that are not secret, such as E(ANSIBLE_COLLECTIONS_PATH).
            type: dict
            default: {}
          environment_file:
            description:
              - A file with the job's secrets as C(NAME=value) lines, such as E(BAO_ROLE_ID) and E(BAO_SECRET_ID). It must have
                mode V(0600) and belong to the job's user or to root. With cron, the job's user must be able to read it. With
                systemd, it is passed to the unit as a credential.
              - The role never reads it.
            type: path
            default: ""
          auth_mount:
            description:
              - Path of the AppRole auth method of the vault server at which the job's secret ID is renewed, as
                C(auth_mount) of the option C(vault).
            type: str
            default: approle
          failure_hook:
            description:
              - A command and its arguments, run when the job fails. It receives E(KEYOPS_JOB), E(KEYOPS_STATUS),
                E(KEYOPS_REASON), E(KEYOPS_FAILED_HOSTS), E(KEYOPS_FAILED_KEYS) and E(KEYOPS_SLOW_SERVICES), but nothing
                from the environment file.
            type: list
            elements: str
            default: []
          log_bytes:
            description: A log larger than this is rotated before the next run.
            type: int
            default: 1000000
          log_keep:
            description: How many older logs are kept.
            type: int
            default: 5
      keyops_schedule_with:
        description: The scheduler. V(auto) selects systemd if it is PID 1, and otherwise cron.
        type: str
        choices: [auto, systemd, cron]
        default: auto
      keyops_schedule_start:
        description:
          - Whether to test each job before it is scheduled, and to enable and start the timers. Set it to false when building an
            image, where neither systemd nor the vault is available.
        type: bool
        default: true
      keyops_schedule_packages:
        description: Packages to install where cron runs the jobs. V(cron) means V(cronie) for dnf, zypper and apk.
        type: list
        elements: str
        default: [cron]
      keyops_schedule_user:
        description: The user for jobs that do not set C(user). The default is the user who runs this play on the controller.
        type: str
      keyops_schedule_python:
        description: Python 3.9 or later for the runner. It needs no library.
        type: path
        default: /usr/bin/python3
      keyops_schedule_ansible_playbook:
        description: Path of C(ansible-playbook). The default is the one that runs this play.
        type: path
      keyops_schedule_config_dir:
        description: Directory for the jobs' configuration files.
        type: path
        default: /etc/keyops/schedule
      keyops_schedule_library_dir:
        description: Directory for the runner.
        type: path
        default: /usr/local/lib/keyops
      keyops_schedule_state_dir:
        description: Directory for each job's lock, statistics, expiry times and head of the event log.
        type: path
        default: /var/lib/keyops/schedule
      keyops_schedule_log_dir:
        description: Directory for the jobs' logs.
        type: path
        default: /var/log/keyops
      keyops_schedule_metrics_dir:
        description: The node exporter's C(--collector.textfile.directory). It is owned by root, and each metrics file by its job's user.
        type: path
        default: /var/lib/keyops/metrics
      keyops_schedule_cron_dir:
        description: Directory for the crontabs.
        type: path
        default: /etc/cron.d
      keyops_schedule_units_dir:
        description: Directory for the systemd units.
        type: path
        default: /etc/systemd/system
      keyops_strict:
        description:
          - Whether a host with an unknown variable of the prefix C(keyops_) fails before any change, instead of at the end of the
            run. That also stops its renewals, so set it only for the playbook C(validate).
        type: bool
        default: false
