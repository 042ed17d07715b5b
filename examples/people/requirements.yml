---
collections:
  - name: vendor/keyops-lifecycle.tar.gz  # or the URL of a Git repository, with type: git and a version
    type: file
