// The components of docs/components.md in the opposite order, for a user with sudo and Bun alone.
//
// @long
// @reads docs/components.md src/cluster/local/
// @peers helm
// @not-on-deno local-cluster.test.ts has the components on Deno

import { test } from "bun:test";
import {
  ANSWERS_BY_NAME,
  componentCommands,
  firstPart,
  followTour,
  step,
} from "../support/tour.ts";

test("the components start in reverse, with Calico", async () => {
  const commands = componentCommands
    .map((command) => command.replace("flannel", "calico node"))
    .map((command) => command.replace("sudo kubun", 'sudo "$(command -v bun)" run'));
  const [store, ...others] = commands;
  const nameOf = (command: string): string => command.split(" ").at(-1)!;
  const waitsFor = (command: string): string =>
    nameOf(command) === "apiserver" ? "store" : "apiserver";
  await followTour([
    ...others
      .toReversed()
      .map((c) => step(`terminal ${c}; says ${nameOf(c)} "Waiting .*'bun run ${waitsFor(c)}'"`)),
    step(`terminal ${store}; for name in ${commands.map(nameOf).join(" ")}; do started $name; done
      eval "$(grep 'export KUBECONFIG' ~/terminals/apiserver)"
      kubectl apply -f examples/hello
      kubectl rollout status deployment/hello --timeout=2m
      ${ANSWERS_BY_NAME}
      kubectl get ipamblocks -o name | grep .
      refused 'pod network is calico' sudo kubun flannel
      refused 'runs already' bun run scheduler`),
    firstPart.at(-1)!,
    // The clean-up also works after a `git clean`.
    step(`sudo rm -rf --one-file-system .kubun-local || true
      refused 'deleted while its pods ran' bun run scheduler`),
  ]);
}, 300_000);
