#!/bin/sh
# The arguments are described in against-redis.ts.
exec bun "$(dirname "$0")/against-redis.ts" "$@"
