# What the tests of docs/tutorial.md and docs/database.md need in place of a reader. It is sourced.

# The test's machine has no route to npm.
read -r BUN_CONFIG_REGISTRY < <(bin/bun test/e2e/support/npm-registry.ts 2>/dev/null)
export BUN_CONFIG_REGISTRY

# The machine's cgroups outlast a test that fails.
trap '[ $? = 0 ] || $([ -n "$KUBUN_CGROUP" ] || echo sudo) kubun down --name dev --purge' EXIT

# Saves as Vim does: the file is renamed, and is missing for a moment.
edit() {
  mv examples/app/src/greeting.ts{,~}
  sleep 0.3
  sed "s/$1/$2/" examples/app/src/greeting.ts~ >examples/app/src/greeting.ts
  rm examples/app/src/greeting.ts~
}

until_served() {
  for _ in $(seq 600); do
    case $(curl -s --max-time 2 "$URL") in *"$1"*) return ;; *) sleep 0.1 ;; esac
  done
  echo "$URL did not answer with $1"
  return 1
}

check_spread() {
  for pod in app-0 app-1 app-2; do until_served "Greetings from $pod"; done
  nodes=$(kubectl --context kubun-dev get pods -l app=app --no-headers -o custom-columns=:.spec.nodeName)
  test "$(echo "$nodes" | sort -u | wc -l)" = 3
}

# The test's machine has no route to Docker Hub either.
build_postgres() {
  context=$(mktemp -d)
  bin/bun test/e2e/support/postgres-stand-in.ts "$context"
  kubun image build "$context" -t postgres:17 --name dev
}

check_breakpoint() {
  bin/bun test/e2e/support/breakpoint.ts ws://127.0.0.1:6499/app "$URL/notes"
}
