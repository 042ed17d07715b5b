---
bugfixes:
  - >-
    With SELinux, a new file or directory gets the type that the policy gives its path, unless its directory has a custom label. It used to inherit its
    directory's type, so a confined service could not read a key in a custom directory. Every replaced file keeps its label.
    Run ``restorecon -R`` once on directories that an earlier version has created.
