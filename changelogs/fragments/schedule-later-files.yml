---
bugfixes:
  - >-
    schedule role - a play of 1.5.0 works again if it runs the role first, and deploys the files of the recovery agents later. If those files are missing, or
    a role that declares keys is missing, the role ``schedule`` warns and installs the job. It still refuses the job if the missing path is relative and the
    job has no ``directory``.
