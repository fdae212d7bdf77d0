// A used cluster of each release since 0.7.0 opens after that release's command was killed, and
// takes this one's commands while that release still runs it.
//
// @peers releases
// @long
// @reads src/cluster/model/ src/cluster/lifecycle/settle.ts src/cluster/take-down.ts
// @reads src/cluster/purge.ts src/cmd/model/cluster-lock.ts
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { containers, hosts, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { signalAt } from "../support/interruptions.ts";
import { isTakenOver, releaseExecutable, releaseInHistory, releases } from "../support/release.ts";

const TIMEOUT = 600_000;
const DEV = "/var/lib/kubun/clusters/dev";
const UP = "kubun up --name dev --detach";
const PROCESSES = "pgrep -f -- '--data-dir=/var/lib/kubun/clusters/de[v]'";

const USE = `old up --name dev --detach; old image build box -t box:local --name dev
  kubectl create secret generic kept --from-literal word=hello
  kubectl run web --image box:local --command \
    --overrides '{"spec": {"terminationGracePeriodSeconds": 1}}' -- /busybox sleep 9999
  kubectl wait pod web --for=condition=Ready --timeout=120s`;
const IS_WHOLE = `kubun status --name dev; kubectl get secret kept -o yaml | grep aGVsbG8
  kubectl exec web -- /busybox true`;

/** Kills the command and all of the cluster's own processes once the condition holds. */
const crashWhen = (line: string, condition: string): string =>
  `${line} >old.log 2>&1 & command=$!
  until ${condition}; do kill -0 $command; sleep 0.002; done
  all=$(${PROCESSES} || true); kill -STOP $command $all || true; kill -KILL $command $all $(${PROCESSES}) || true`;

const interruptions: [name: string, byOld: string, byNew: string][] = [
  ["a stop", signalAt("KILL", "old down --name dev", "vfork"), UP],
  [
    "a change",
    crashWhen("old up --name dev --detach --nodes 2", `test -e ${DEV}/node2`),
    `${UP} --nodes 2`,
  ],
  [
    "a rotation",
    crashWhen("old rotate --name dev --grace-period 0", `grep -q rotating ${DEV}/cluster.json`),
    `${UP}; kubun rotate --name dev --grace-period 0 | grep 'finishing the interrupted key rotation'`,
  ],
  [
    "etcd's growth",
    `old down --name dev
    ${crashWhen("old up --name dev --detach --control-planes 3", `test -e ${DEV}/control-plane*/etcd`)}`,
    `${UP} | grep 'finishing the interrupted etcd growth'`,
  ],
  [
    "a restore",
    `old backup dev.backup --name dev; old down --name dev --purge
    ${signalAt("KILL", "old restore dev.backup --name dev", "mkdir", `${DEV}/pki`)}`,
    `${UP} 2>&1 | grep 'has not finished'; kubun restore dev.backup --name dev
    ${UP}; kubun image build box -t box:local --name dev; kubectl delete pod web --now
    kubectl run web --image box:local --command -- /busybox sleep 9999`,
  ],
];

for (const commit of releases.slice(releases.indexOf("b9ad24351")))
  describe.skipIf(
    lacks(...containers, ...hosts, "kubectl", "strace", await releaseInHistory(commit)),
  )(`a cluster of ${commit}`, () => {
    let network: TestNetwork;
    let old: string;
    let count = 0;
    beforeAll(async () => {
      old = await releaseExecutable(commit);
      network = await TestNetwork.create();
    }, TIMEOUT);
    afterAll(() => network?.[Symbol.asyncDispose]());

    async function usedHost(): Promise<TestHost> {
      const host = await network.host(`host${++count}`);
      await host.sh(`ln -s ${old} ${host.dir}/bin/old; mkdir box; cp $(command -v busybox) box
        ${USE}`);
      return host;
    }

    async function expectPurged(host: TestHost): Promise<void> {
      await host.sh("kubun down --name dev --purge --grace-period 2");
      const left = `test ! -e ${DEV}; nft list tables; ${PROCESSES} || true
        pgrep -x conmon -r S || true`;
      expect(await host.sh(left)).toBe("");
    }

    test.each(interruptions)(
      "opens after %s was killed",
      async (name, byOld, byNew) => {
        await using host = await usedHost();
        await host.sh(byOld);
        // The main process still runs, and that of an old release is not taken over.
        if (name === "a stop" && !isTakenOver(commit)) await host.sh("kubun down --name dev");
        await host.sh(byNew);
        await eventually(() => host.sh(IS_WHOLE));
        await expectPurged(host);
      },
      TIMEOUT,
    );

    test(
      "is copied and deleted while that release runs it",
      async () => {
        await using host = await usedHost();
        const up = isTakenOver(commit) ? UP : `${UP} 2>&1 | grep 'a kubun older than'`;
        await host.sh(`${up}; kubun backup dev.backup --name dev
          kubun image build box -t other:local --name dev; ${IS_WHOLE}`);
        await expectPurged(host);
      },
      TIMEOUT,
    );

    test(
      "is deleted after its purge was killed",
      async () => {
        await using host = await usedHost();
        const volume = `${DEV}/node/volumes/data`;
        await host.sh(`mkdir -p ${volume}; (cd ${volume}; seq 30000 | xargs touch)
          ${crashWhen("old down --name dev --purge", `[ $(ls -f ${volume} | wc -l) -lt 30000 ]`)}
          test -e ${DEV}/cluster.json`);
        await expectPurged(host);
      },
      TIMEOUT,
    );
  });
