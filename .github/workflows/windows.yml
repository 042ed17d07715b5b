# SPDX-License-Identifier: GPL-3.0-or-later
---
name: Windows

on:
  workflow_call:

permissions:
  contents: read

jobs:
  agent:
    name: keyops-agent on Windows
    runs-on: windows-latest
    timeout-minutes: 30
    defaults:
      run:
        shell: bash
    steps:
      - name: Keep the files' line ends
        run: git config --global core.autocrlf false
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.14"
      - name: Build and install the wheel
        run: |
          python -m pip install --require-hashes --only-binary :all: --requirement tests/environments/windows.txt
          python -m hatchling build --target wheel --directory .build/dist
          python -m pip install --no-index .build/dist/keyops_agent-*.whl
      - name: Test the wheel
        run: python -m pytest -c tests/windows/pytest.ini
      - name: Build keyops-agent.exe and its checksum
        run: python tests/tools/build_exe.py .build/exe
      - name: Test keyops-agent.exe
        env:
          KEYOPS_AGENT_EXE: .build/exe/keyops-agent.exe
        run: python -m pytest -c tests/windows/pytest.ini
      - uses: actions/upload-artifact@v6
        with:
          name: keyops-agent-exe
          path: .build/exe
          include-hidden-files: true
          if-no-files-found: error
