#!/bin/sh
# Check the manifests of a pull request against the live zones, and print what merging it would change.
# See docs/guides/scripts.md. Usage: plan-pull-request.sh FILE|DIR [OPTION...]
dns-api plan --recursive -f "$@"
case $? in
  0) echo "This pull request changes nothing." ;;
  2) echo "This pull request changes DNS as shown above." ;;
  *) echo "This pull request cannot be merged." >&2; exit 1 ;;
esac
