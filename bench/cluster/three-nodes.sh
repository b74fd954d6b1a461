#!/bin/sh
# The arguments are described in three-nodes.ts.
exec bun "$(dirname "$0")/three-nodes.ts" "$@"
