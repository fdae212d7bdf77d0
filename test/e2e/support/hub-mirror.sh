# `sh hub-mirror.sh BUN ADDRESS`, as root on a test's machine whose /etc is its own: serves a stand-in
# for Docker Hub's postgres:17 on that address, and makes every cluster pull from there.
set -e
support=$(cd "$(dirname "$0")" && pwd)
cd "$(mktemp -d)"
echo "{version: 0.1, storage: {inmemory: {}}, http: {addr: '$2:5999'}}" >registry.yaml
docker-registry serve registry.yaml >/dev/null 2>&1 &
mkdir -p /etc/containerd/certs.d/docker.io
echo "[host.\"http://$2:5999\"]" >/etc/containerd/certs.d/docker.io/hosts.toml
"$1" "$support/postgres-stand-in.ts" postgres
kubun image build postgres -t postgres:17 -o postgres.tar
skopeo --insecure-policy copy --retry-times 5 --dest-tls-verify=false \
  oci-archive:postgres.tar "docker://$2:5999/library/postgres:17"
rm -r "$PWD"
