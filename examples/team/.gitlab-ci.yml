---
# Add a daily pipeline schedule, and these protected variables:
#   BAO_ADDR; of the type File: BAO_CACERT, SSH_KEY, SSH_KNOWN_HOSTS; masked: those in ci.env
keys:
  image: python:3.15
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  resource_group: keys  # one job at a time
  script:
    - install -D -m 0600 "$SSH_KEY" ~/.ssh/id_ed25519
    - install -m 0600 "$SSH_KNOWN_HOSTS" ~/.ssh/known_hosts
    - python3 -m pip install -r requirements.txt
    - scripts/ci-job.sh
  cache:
    key: keys
    when: always
    paths: [.state/, keyops-audit/]
  artifacts:
    when: always
    access: developer
    paths: [keyops-audit/report.html]
    reports:
      junit: keyops-audit/junit.xml  # names hosts and paths, so keep the project's pipelines private

# This job needs none of the variables.
validate:
  image: python:3.15
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  script:
    - chmod -R go-w .  # Ansible ignores ansible.cfg in a directory that all users can write
    - python3 -m pip install -r requirements.txt
    - ansible-galaxy collection install --force -r requirements.yml
    - ansible-playbook keyops.lifecycle.validate -e keyops_strict=true -e person=alice  # with a person, a card's keys are checked too
