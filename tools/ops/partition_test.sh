#!/usr/bin/env bash
# Splits the network of a cluster that it makes for this purpose, and checks that no acknowledged write is lost. It never
# touches a cluster that runs. It needs a clone of the repository.
#
#   partition_test.sh [--scenario memories-clean-split] [--seed 7]
#
# --scenario  memories-clean-split, memories-asymmetric, memories-cascading, and the others that
#             `npm run netsim -- scenarios` lists: simulated. Those under "Membership alone" check no writes.
#             real: five real nodes on this machine, in networks of their own, under load. It needs root.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$(readlink -f "$0")")/common.sh" || exit 2
scenario=memories-clean-split seed=7
options 'scenario seed' "$@"
cd "$here/../.."

case $scenario in
  real) npm run --silent durability:model -- --nodes 5 --faults network --seed "$seed" ;;
  *) npm run --silent netsim -- run "$scenario" --seed "$seed" ;;
esac || case $? in 64) exit 2 ;; *) exit 1 ;; esac
