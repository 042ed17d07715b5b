# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
argument_specs:
  main:
    short_description: Archive keys and verify the event log again and again, with systemd or cron
    description:
      - Runs playbooks on the controller at given times, with systemd timers where systemd is PID 1, or else with cron.
        Run the role on the controller, as root.
      - A runner takes a lock, so that runs of a job do not overlap, bounds their time, keeps their log, and writes a
        metric for the textfile collector of Prometheus' node exporter. It keeps the head of the event log and gives it
        to the next run as C(keyops_expected_heads), so that a log whose end was cut off is found out.
    options:
      keyops_schedule_jobs:
        description: The jobs.
        type: list
        elements: dict
        default: []
        options:
          name:
            description: Name of the job, of its files and of its metric's label.
            type: str
            required: true
          state:
            description:
              - With V(absent), the job's timer or crontab, its configuration and its metric are removed. Its logs and its
                state, with the head of the event log, stay.
            type: str
            choices: [present, absent]
            default: present
          playbook:
            description:
              - The playbook, such as V(keyops.lifecycle.archive) or V(keyops.lifecycle.verify_log), or the path of
                one of yours.
            type: str
            default: keyops.lifecycle.archive
          inventory:
            description: Inventories, absolute paths.
            type: list
            elements: path
            default: []
          user:
            description:
              - Who runs it. For the SQLite vault that is its file's owner. The default is C(keyops_schedule_user).
            type: str
          on_calendar:
            description: When systemd runs it, as in C(OnCalendar) of C(systemd.timer). Needed with systemd.
            type: str
            default: ""
          cron:
            description: >-
              When cron runs it, five fields as in C(crontab(5)) or one of V(@hourly), V(@daily), V(@weekly),
              V(@monthly). Needed with cron.
            type: str
            default: ""
          jitter:
            description: Up to so many seconds later, at random, so that jobs of many controllers do not meet.
            type: int
            default: 0
          timeout:
            description: After so many seconds the run is ended, and has failed.
            type: int
            default: 3600
          directory:
            description: Folder to run in, where C(ansible.cfg) is.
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
            description: Variables of the playbook. They are written to a file. No secrets.
            type: dict
            default: {}
          environment:
            description: Environment variables that are no secrets, such as E(ANSIBLE_COLLECTIONS_PATH).
            type: dict
            default: {}
          environment_file:
            description:
              - A file with the secrets of the job, lines C(NAME=value), such as E(BAO_ROLE_ID) and E(BAO_SECRET_ID).
                It has the mode V(0600) and belongs to the job's user or to root. With cron the job's user must be able
                to read it. With systemd, root's own file becomes the unit's credential.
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
            description: >-
              A command and its arguments for runs that fail. It gets E(KEYOPS_JOB), E(KEYOPS_STATUS) and
              E(KEYOPS_REASON), and nothing of the environment file.
            type: list
            elements: str
            default: []
          log_bytes:
            description: A log that is longer is moved on before the next run.
            type: int
            default: 1000000
          log_keep:
            description: How many older logs are kept.
            type: int
            default: 5
      keyops_schedule_with:
        description: What runs the jobs. V(auto) is systemd where it is PID 1, and else cron.
        type: str
        choices: [auto, systemd, cron]
        default: auto
      keyops_schedule_start:
        description: >-
          Whether timers are enabled and started, and each job is tried before it is scheduled. Not while building an image,
          where no systemd runs and no vault answers.
        type: bool
        default: true
      keyops_schedule_packages:
        description: Packages to install where cron runs the jobs. V(cron) means V(cronie) for dnf, zypper and apk.
        type: list
        elements: str
        default: [cron]
      keyops_schedule_user:
        description:
          - Who runs the jobs that do not say otherwise. The default is who runs this play on the controller.
        type: str
      keyops_schedule_python:
        description: Python 3.9 or later for the runner. It needs no library.
        type: path
        default: /usr/bin/python3
      keyops_schedule_ansible_playbook:
        description: The program C(ansible-playbook). The default is the one beside the Python that runs this play.
        type: path
      keyops_schedule_config_dir:
        description: Folder for the jobs' configurations.
        type: path
        default: /etc/keyops/schedule
      keyops_schedule_library_dir:
        description: Folder for the runner.
        type: path
        default: /usr/local/lib/keyops
      keyops_schedule_state_dir:
        description: Folder for each job's lock, numbers, and head of the event log.
        type: path
        default: /var/lib/keyops/schedule
      keyops_schedule_log_dir:
        description: Folder for the jobs' logs.
        type: path
        default: /var/log/keyops
      keyops_schedule_metrics_dir:
        description: >-
          Folder that the node exporter's C(--collector.textfile.directory) names. It belongs to root, and each metric in
          it to its job's user.
        type: path
        default: /var/lib/keyops/metrics
      keyops_schedule_cron_dir:
        description: Folder of the crontabs.
        type: path
        default: /etc/cron.d
      keyops_schedule_units_dir:
        description: Folder of the units.
        type: path
        default: /etc/systemd/system
      keyops_strict:
        description:
          - Whether mistakes in the inventory are errors before anything changes, instead of warnings at the end. They are
            variables with the prefix C(keyops_) that the collection does not know, and encryption keys that nobody archives
            although C(archive) is not false.
        type: bool
        default: false
