#!/bin/sh
# The arguments are described in read-modes.ts.
exec bun "$(dirname "$0")/read-modes.ts" "$@"
