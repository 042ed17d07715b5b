---
bugfixes:
  - Calls to a local host are no longer slow if ``PYTHONUNBUFFERED`` is set on the controller, as in many container images.
