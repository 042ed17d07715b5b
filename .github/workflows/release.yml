# SPDX-License-Identifier: GPL-3.0-or-later
---
name: Release

on:
  push:
    tags: ["[0-9]+.[0-9]+.[0-9]+*"]

permissions:
  contents: read

jobs:
  dist:
    uses: ./.github/workflows/make.yml
    with:
      arguments: dist

  windows:
    uses: ./.github/workflows/windows.yml

  draft:
    needs: [dist, windows]
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          merge-multiple: true
      - name: Verify the checksum
        run: sha256sum --check keyops-agent.exe.sha256
      - name: Attach the files to a draft release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "$GITHUB_REF_NAME" \
            --notes "keyops-agent.exe is not signed. Its SHA-256: $(cut -d ' ' -f 1 keyops-agent.exe.sha256)" \
            dist/*.tar.gz dist/*.whl keyops-agent.exe keyops-agent.exe.sha256
