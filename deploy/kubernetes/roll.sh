#!/bin/sh
# Replaces the pods that run an older revision of the StatefulSet, one at a time. It never stops a ready pod while
# another one is down, and stops no pod at all while one of the new revision is down.
# Arguments go to kubectl, for example: sh roll.sh -n shop
set -eu

NAME=envelopedb
# One line for each pod: whether it is ready, and its name.
PODS='jsonpath={range .items[*]}{.status.conditions[?(@.type=="Ready")].status},{.metadata.name}{"\n"}{end}'

while :; do
  state=$(kubectl "$@" get statefulset "$NAME" -o "jsonpath={.metadata.namespace},{.metadata.generation},\
{.status.observedGeneration},{.status.updateRevision},{.spec.replicas},{.status.availableReplicas}")
  IFS=, read -r namespace generation observed revision replicas available <<END
$state
END
  outdated=$(kubectl "$@" get pods -l "app.kubernetes.io/name=$NAME,controller-revision-hash!=$revision" -o "$PODS")
  updated=$(kubectl "$@" get pods -l "app.kubernetes.io/name=$NAME,controller-revision-hash=$revision" -o "$PODS")
  # A pod that is missing comes back with the new revision, so it counts too.
  updated_down=$((replicas - $(echo "$outdated" | grep -c . || :) - $(echo "$updated" | grep -c ^True || :)))
  # The pods that are not ready come first.
  IFS=, read -r ready pod <<END
$(echo "$outdated" | LC_ALL=C sort)
END

  if [ "$observed" != "$generation" ]; then
    echo "waiting for the controller to see the change"
  elif [ -z "$pod" ] && [ "$available" = "$replicas" ]; then
    echo "all pods run $revision"
    exit 0
  elif [ -n "$pod" ] && [ "$ready" != True ] && [ "$updated_down" -gt 0 ]; then
    echo "waiting: a pod of the new revision is not ready. If that revision is sound, delete the pod $pod yourself"
  elif [ -n "$pod" ] && [ "$ready" != True ]; then
    # These pods are down already, and the new revision may be what mends them. A majority suffices to become ready.
    for pod in $(echo "$outdated" | grep -v ^True | cut -d, -f2 | head -n $((replicas / 2 + 1))); do
      kubectl "$@" delete pod "$pod"
    done
  elif [ "$available" != "$replicas" ]; then
    echo "waiting: ${available:-0} of $replicas pods are available"
  else
    # Unlike a deletion, an eviction is refused by the disruption budget if another pod has just gone down.
    echo "replacing $pod"
    echo "{\"apiVersion\":\"policy/v1\",\"kind\":\"Eviction\",\"metadata\":{\"name\":\"$pod\"}}" |
      kubectl "$@" create --raw "/api/v1/namespaces/$namespace/pods/$pod/eviction" -f - >/dev/null ||
      echo "the eviction was refused; trying again"
  fi
  sleep 5
done
