---
security_fixes:
  - "An option written without a space, such as ``{token:abc}``, no longer shows its value in the error message."
