// Makes valid and invalid edits, moves, restarts and reboots of a kind node at seeded moments, while
// a client writes. Once the files are valid again, a new Deployment must answer, and every
// acknowledged object must exist. One cluster serves KUBUN_CASES seeds, from KUBUN_SEED on.
//
// @long
// @needs time
// @reads src/cluster/control-plane src/cluster/node src/cluster/steps src/kind/built-in/
// @reads src/kind/control-plane/ src/kind/node/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { eventually } from "../../../src/testing/until.ts";
import { addFlags, EditedCluster, MANIFESTS, manifestOf } from "../support/edited-cluster.ts";

const CASES = Number(process.env.KUBUN_CASES ?? 4);
const STEPS = 5;
const KUBELET_CONFIG = "/var/lib/kubelet/config.yaml";
const COMPONENTS = [
  "kube-apiserver",
  "kube-apiserver",
  "kube-controller-manager",
  "kube-scheduler",
  "etcd",
];
const NAMED_FILES = ["pki/apiserver.key", "pki/sa.key", "pki/etcd/server.crt", "scheduler.conf"];
/** Seconds. Most end while a component restarts. */
const PAUSES = [0, 0.02, 0.05, 0.1, 0.2, 0.5, 1.5];

type Choose = <T>(choices: readonly T[]) => T;

const DOWN_AND_UP =
  "kubun down --name test --grace-period 0; kubun up --name test --detach || true";
const REBOOT = "systemctl reboot";

const validEdit = (pick: Choose): string => addFlags(pick(COMPONENTS.slice(0, -1)), "--v=0");
const removePod = (component: string): string =>
  `crictl rmp -f $(crictl pods -q --name ${component})`;

/** Each returns a script for the node, or DOWN_AND_UP. */
const moves: readonly ((pick: Choose) => string)[] = [
  validEdit,
  (pick) => `${validEdit(pick)}; sleep ${pick(PAUSES)}; ${validEdit(pick)}`,
  (pick) => addFlags(pick(COMPONENTS), "--no-such=1"),
  (pick) => `sed -i '$a : [no-such' ${manifestOf(pick(COMPONENTS))}`,
  (pick) => `echo damaged >/etc/kubernetes/${pick(NAMED_FILES)}; ${validEdit(pick)}`,
  (pick) => `mv ${manifestOf(pick(COMPONENTS))} /root/away`,
  (pick) => `mv ${MANIFESTS}/* /root/away; sleep ${pick(PAUSES)}; mv /root/away/* ${MANIFESTS}`,
  (pick) => `timeout 5 sh -c '${removePod(pick(COMPONENTS))}'`,
  (pick) =>
    `${pick(["true", `echo 'maxPods: no-such' >>${KUBELET_CONFIG}`])}; timeout 3 systemctl restart kubelet`,
  (pick) => pick([REBOOT, DOWN_AND_UP]),
];

/** It restarts nothing, and leaves the valid edits: another change could hide a lost one. */
const REPAIR = `for file in ${NAMED_FILES.join(" ")}; do cat /root/valid/$file >/etc/kubernetes/$file; done
  find /root/away -type f -exec mv {} ${MANIFESTS} ';'
  sed -i /no-such/d ${MANIFESTS}/*.yaml ${KUBELET_CONFIG}`;

/** Appends the name of each ConfigMap that the API has acknowledged to a file. */
const writer = (prefix: string): string => `i=0
  while [ ! -e ${prefix}.stop ]; do
    i=$((i + 1))
    if curl -sfk -o /dev/null -m 2 --cert admin.pem $(cat server)/api/v1/namespaces/default/configmaps \\
      -H content-type:application/json -d '{"metadata": {"name": "${prefix}-'$i'"}}'
    then echo configmap/${prefix}-$i >>acknowledged; fi
    sleep 0.3
  done`;

describe.skipIf(lacks(...containers, "slirp4netns", "kubectl", "curl"))("an operated node", () => {
  let cluster: EditedCluster;
  beforeAll(async () => {
    cluster = await EditedCluster.prepare();
    await cluster.create();
    await cluster.onNode("mkdir /root/away");
    await cluster.sh(`field() { kubectl config view --raw --minify -o jsonpath="{..$1}"; }
      field server >server
      for part in certificate key; do field client-$part-data | base64 -d; done >admin.pem`);
  });
  afterAll(() => cluster?.[Symbol.asyncDispose]());

  const bootOf = (): Promise<string> => cluster.onNode("cut -d' ' -f22 /proc/1/stat");

  async function make(script: string): Promise<void> {
    if (script === DOWN_AND_UP) return void (await cluster.sh(script));
    // A move may fail, as when an earlier one has taken its file away.
    if (script !== REBOOT) return void (await cluster.onNode(`set +e; ${script}; true`));
    const before = await bootOf();
    await Promise.allSettled([cluster.onNode(script)]);
    await eventually(async () => expect(await bootOf()).not.toBe(before), cluster);
  }

  let isBroken = false;
  for (let each = seed; each < seed + CASES; each++)
    test(`recovers, and loses nothing, with seed ${each}`, async () => {
      if (isBroken) throw new Error("an earlier seed has left the cluster broken");
      isBroken = true;
      const random = seeded(each);
      const pick: Choose = (choices) => choices[Math.floor(random() * choices.length)]!;
      const name = `seed-${each}`;
      const writing = cluster.sh(writer(name));
      try {
        for (let step = 0; step < STEPS; step++) {
          await Bun.sleep(1000 * pick(PAUSES));
          const script = pick(moves)(pick);
          console.log(`${name}: ${script}`);
          await make(script);
        }
        await cluster.onNode(REPAIR);
        await cluster.expectWorking(name);
      } finally {
        await Promise.allSettled([cluster.sh(`touch ${name}.stop`), writing]);
      }
      const stored = new Set(
        (await cluster.eventually("kubectl get configmaps -o name")).split("\n"),
      );
      const acknowledged = (await cluster.sh("cat acknowledged")).trim().split("\n");
      expect(acknowledged.at(-1)).toStartWith(`configmap/${name}-`);
      expect(acknowledged.filter((object) => !stored.has(object))).toEqual([]);
      await cluster.eventually("kubun status --name test");
      isBroken = false;
    }, 600_000);
});
