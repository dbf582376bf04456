# shellcheck shell=bash
# An Alertmanager with the routes that monitoring.md prints.
# shellcheck disable=SC2016
sed -n '/^route:/,/^```/p' docs/operations/monitoring.md | grep -v '```' >"$WORLD/alertmanager.yml"
echo 'receivers: [{ name: tickets }, { name: on-call }]' >>"$WORLD/alertmanager.yml"
prometheus-alertmanager --config.file "$WORLD/alertmanager.yml" --storage.path /var/lib/alertmanager --cluster.listen-address '' \
  >"$WORLD/alertmanager.log" 2>&1 &
disown
until curl -sf http://127.0.0.1:9093/-/ready; do sleep 0.2; done
