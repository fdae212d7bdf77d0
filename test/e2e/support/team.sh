# What the test of docs/team.md needs in place of a reader. It is sourced.

# The test's machine has no route to Docker Hub.
sudo env "PATH=$PATH" sh test/e2e/support/hub-mirror.sh "$PWD/bin/bun" 127.0.0.1

# The machine's cgroups outlast a test that fails.
trap '[ $? = 0 ] || for name in feature dev; do sudo kubun down --name $name --purge; done' EXIT

# Runs Tilt until it has deployed an edit.
tilt() {
  TILT_DISABLE_ANALYTICS=1 env tilt "$@" --stream &
  for edit in first second; do
    sed -i "s|routes: {.*|routes: { \"/edit\": new Response(\"$edit\"),|" src/api.ts
    for _ in $(seq 1200); do
      [ "$(curl -s http://shop.localhost/edit)" != $edit ] || continue 2
      sleep 0.2
    done
    return 1
  done
  kill $!
  wait $! || true
}
