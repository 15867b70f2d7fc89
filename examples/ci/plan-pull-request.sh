#!/bin/sh
# Check the manifests of a pull request against the live zones, and print what merging it would change.
# See docs/guides/scripts.md. Usage: plan-pull-request.sh FILE|DIR [OPTION...]
dns-api plan --recursive -f "$@"
case $? in
  0) echo "These manifests change nothing. Removed ones are not checked; dns-api sync does that." ;;
  2) echo "This pull request changes DNS as shown above. Removed manifests are not checked." ;;
  *) echo "This pull request cannot be merged." >&2; exit 1 ;;
esac
