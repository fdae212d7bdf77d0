// Breaks one component at a time, in a seeded order. Either the cluster still works, or `status`
// fails and names the component. KUBUN_PROGRAM tests another executable.
//
// @long
// @reads src/cluster/health src/cluster/status.ts src/cluster/control-plane src/kind/built-in/
// @reads src/kind/control-plane/ src/kind/health/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { Problem } from "../../../src/cluster/model/problems.ts";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { eventually } from "../../../src/testing/until.ts";
import { type Breakage, kindBreakages, upBreakages } from "../support/breakages.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { apply, reachesOnly, startWitnesses, webServer } from "../support/working-cluster.ts";

/** Milliseconds after which `status` must be right. Only a check that begins later can fail. */
const PROMISED_DELAY = 30_000;

function shuffled(breakages: readonly Breakage[]): Breakage[] {
  const random = seeded();
  const ranks = new Map(breakages.map((each) => [each, random()]));
  return breakages.toSorted((a, b) => ranks.get(a)! - ranks.get(b)!);
}

for (const [title, create, breakages] of [
  ["up", "kubun up --name test --detach --port 6443 --kubeconfig $KUBECONFIG", upBreakages],
  ["kind", "kubun kind create cluster --name test", kindBreakages],
] as const)
  describe.skipIf(lacks(...containers, "slirp4netns", "kubectl"))(
    `on ${title}, seed ${seed}`,
    () => {
      let network: TestNetwork;
      let host: TestHost;

      const sh = (script: string): Promise<string> =>
        host.sh(`export KUBECONFIG=$HOME/config; ${script}`);
      const details = (): Promise<string> => sh("kubun status --name test 2>&1 || true");
      const deploy = (name: string): Promise<string> =>
        sh(`${apply(...webServer(name))} --request-timeout=5s; ${reachesOnly(name)}`);

      async function isReported({ component, cause = "" }: Breakage): Promise<boolean> {
        const { code, stdout } = await host.run(["kubun", "status", "--name=test", "-o", "json"]);
        const { problems } = JSON.parse(stdout) as { problems: Problem[] };
        return (
          code !== 0 &&
          problems.some(({ message }) => message.includes(component) && message.includes(cause))
        );
      }

      async function expectTruth(breakage: Breakage, name: string): Promise<void> {
        const began = performance.now();
        // A fault with a known cause has to be reported, even while its component still works.
        const works = async (): Promise<boolean> =>
          !breakage.cause && deploy(name).then(Boolean, () => false);
        for (let isLate = false; !isLate;) {
          isLate = performance.now() - began > PROMISED_DELAY;
          if ((await isReported(breakage)) || (await works())) return;
          await Bun.sleep(500);
        }
        throw new Error(`status does not report ${breakage.component}:\n${await details()}`);
      }

      beforeAll(async () => {
        network = await TestNetwork.create();
        host = await network.host("laptop");
        if (process.env.KUBUN_PROGRAM) host.install([process.env.KUBUN_PROGRAM]);
        await sh(`${create}; ${startWitnesses("test")}`);
      });
      afterAll(() => network?.[Symbol.asyncDispose]());

      for (const [index, breakage] of shuffled(breakages).entries())
        test(`${breakage.component} ${breakage.how}`, async () => {
          const names = [`during-${index}`, `after-${index}`] as const;
          await sh(breakage.inflict);
          try {
            await expectTruth(breakage, names[0]);
          } finally {
            await sh(breakage.repair ?? "");
            await eventually(() => deploy(names[1]), { details });
          }
          expect(await eventually(() => sh("kubun status --name test"))).toContain(": ready");
          await sh(`kubectl delete deploy,service ${names.join(" ")} --ignore-not-found`);
        }, 400_000);

      if (title !== "kind") return;

      test("`up` fails with the policy that refuses a component, and one that was deleted is a warning", async () => {
        const refusal = breakages.find(
          ({ component, how }) => component === "kindnet" && /refused/.test(how),
        )!;
        await sh(`${refusal.inflict}; kubun down --name test`);
        expect(await sh("! kubun up --name test --detach 2>&1")).toMatch(/kindnet on .*'guard'/);
        const health =
          "kubectl get --raw '/kubun.cluster.v1.Cluster/Health?connect=v1&encoding=json&message=%7B%7D'";
        expect(await sh(health)).toMatch(/"ready":false.*kindnet on /);
        await sh(`${refusal.repair}; kubectl -n kube-system delete ds kindnet`);
        expect(await eventually(() => sh("kubun status --name test"))).toContain(
          "warning ComponentRemoved: kindnet",
        );
      }, 400_000);
    },
  );
