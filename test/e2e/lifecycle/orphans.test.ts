// A cluster exists while any of its pods, mounts or rules does. However it has lost its main process
// and its data directory, no start succeeds in its place, and the refusal's command removes it.
//
// @long
// @reads src/cluster/catalog/ src/cmd/model/find-cluster.ts
import { expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { TestNetwork } from "../support/hosts.ts";

const signals = ["KILL", "TERM", "CONT"];

const selectors = ["--data-dir work/data", "--data-dir work/data --name ci"];

/** Where kubun's index of clusters is. */
const homes = ["", "export KUBUN_HOME=$HOME/kubun", "export KUBUN_HOME=$HOME/work/kubun"];

const losses = [
  "rm -rf work || true",
  "mv work moved; rm -rf moved || true",
  "mv work moved",
  // As from a CI cache.
  "mv work moved; mkdir work; mv other work/data",
];

const starts = ["up --detach", "up --detach --control-plane-only", "up --dry-run"];

const POD = `kubectl run web --image=kubun.dev/bun --port=8080 --overrides='{"spec": {"hostNetwork": true}}' -- -e 'Bun.serve({ port: 8080, fetch: () => new Response("old") })'`;

const REMAINS =
  "set +e; curl -s 127.0.0.1:8080; nft list tables; grep -e /work/data/ -e /moved/ /proc/mounts; true";

const cases = Array.from({ length: Number(process.env.KUBUN_CASES ?? 6) }, (_, i) => seed + i);

test.skipIf(lacks(...containers)).each(cases)(
  "no cluster starts in the place of an orphan, seed %d",
  async (caseSeed) => {
    const random = seeded(caseSeed);
    const [signal, selector, home, loss, start] = [signals, selectors, homes, losses, starts].map(
      (choices) => choices[Math.floor(random() * choices.length)]!,
    );
    const story = [signal, selector, home, loss, start].join(" | ");
    await using network = await TestNetwork.create();
    const host = await network.host("runner");
    const run = (script: string) => host.run(["sh", "-ec", `${home}\n${script}`]);
    await host.sh(`${home}
      KUBUN_HOME=$HOME/elsewhere kubun up --detach --control-plane-only --data-dir other
      KUBUN_HOME=$HOME/elsewhere kubun down --data-dir other
      kubun up --detach ${selector}
      export KUBECONFIG=work/data/admin.kubeconfig
      ${POD}
      curl -s --retry 100 --retry-delay 1 --retry-all-errors 127.0.0.1:8080
      pid=$(grep -om1 '"pid": *[0-9]*' work/data/cluster.json | tr -dc 0-9)
      [ ${signal} != KILL ] || kill -KILL $(ps -o ppid= -p $pid)
      kill -${signal} $pid
      [ ${signal} = CONT ] || while ps -o stat= -p $pid | grep -qv Z; do sleep 0.1; done
      ${loss}`);

    const { code, stderr } = await run(`kubun ${start} ${selector}`);
    const [, down] = /stop the cluster with '\S*kubun (down .*)'/.exec(stderr) ?? [];
    expect([code, down], `${story}\n${stderr}`).toEqual([2, expect.any(String)]);
    const stopped = await run(`kubun ${down} --grace-period 0`);
    expect(
      [stopped.code, await host.sh(REMAINS)],
      `${story}\n${stopped.stdout}${stopped.stderr}`,
    ).toEqual([0, ""]);
    const started = await run(`kubun up --detach --control-plane-only ${selector}`);
    expect(started.code, `${story}\n${started.stderr}`).toBe(0);
  },
  120_000,
);
