---
# Molecule merges this into every scenario.
prerun: false  # it would install a copy of the collection
dependency:
  enabled: false
driver:
  name: default
  options:
    managed: true
ansible:
  env:
    ANSIBLE_COLLECTIONS_PATH: ${MOLECULE_PROJECT_DIRECTORY}/.build/collections  # make setup links the checkout there
    XDG_STATE_HOME: ${MOLECULE_EPHEMERAL_DIRECTORY}/controller-state  # it must not remember the vault of an earlier test
verifier:
  name: ansible
