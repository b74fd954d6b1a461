#!/bin/sh
# Replaces the pods that run an older revision of the StatefulSet, one at a time. It never stops a ready pod while
# another one is down. Arguments go to kubectl, for example: sh roll.sh -n shop
set -eu

NAME=envelopedb

while :; do
  state=$(kubectl "$@" get statefulset "$NAME" -o "jsonpath={.metadata.namespace},{.metadata.generation},\
{.status.observedGeneration},{.status.updateRevision},{.spec.replicas},{.status.availableReplicas}")
  IFS=, read -r namespace generation observed revision replicas available <<END
$state
END
  # One line for each outdated pod: whether it is ready, and its name. Those that are not ready come first.
  outdated=$(kubectl "$@" get pods -l "app.kubernetes.io/name=$NAME,controller-revision-hash!=$revision" \
    -o 'jsonpath={range .items[*]}{.status.conditions[?(@.type=="Ready")].status},{.metadata.name}{"\n"}{end}')
  IFS=, read -r ready pod <<END
$(echo "$outdated" | LC_ALL=C sort)
END

  if [ "$observed" != "$generation" ]; then
    echo "waiting for the controller to see the change"
  elif [ -z "$pod" ] && [ "$available" = "$replicas" ]; then
    echo "all pods run $revision"
    exit 0
  elif [ -n "$pod" ] && [ "$ready" != True ]; then
    # This pod is down already, and the new revision may be what mends it.
    kubectl "$@" delete pod "$pod"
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
