// The example under each type of root that a sandbox can have on cgroup v2. Each root is a new group of
// the machine's v2 hierarchy, which on a hybrid machine has none of the controllers for limits.
//
// @long
// @reads src/cluster/machine/cgroup-root.ts src/platform/linux/cgroup src/runtime/oci/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cgroups } from "../../../src/platform/linux/cgroup.ts";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { TestNetwork } from "../support/hosts.ts";
import { root } from "../support/tools.ts";

/** Shell commands in the root's parent. They leave the sandbox's first process in `box`. */
const ENTER = "echo $$ >box/cgroup.procs";
const roots: Record<string, string> = {
  "only its own processes": ENTER,
  "a threaded child": `mkdir box/docker; echo threaded >box/docker/cgroup.type; ${ENTER}`,
  "a process from outside": `${ENTER}; sleep 9999 >/dev/null 2>&1 & FOREIGN=$!`,
  "the type threaded": `echo threaded >box/cgroup.type; ${ENTER}`,
  "no room for children": `echo 0 >box/cgroup.max.descendants; ${ENTER}`,
};

const STATE = `state() (cd /sys/fs/cgroup; find . -type d | sort; cat /proc/self/cgroup | grep ^0:
  for group in $(find . -type d | sort); do cat $group/cgroup.type $group/cgroup.subtree_control; done)`;

/** The first process reaps orphans, so that no zombie keeps a group. */
const sandbox = (prepare: string, script: string): string[] => [
  "sh",
  "-ec",
  `parent=$(findmnt -nlo TARGET -t cgroup2 | tail -1)/sandbox; mkdir -p $parent/box; cd $parent
  ${prepare}; cd; status=0
  unshare --cgroup --mount --pid --fork --mount-proc sh -ec "$0" || status=$?
  [ -z "$FOREIGN" ] || kill $FOREIGN; exit $status`,
  `umount -R /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup
  ${STATE}; state >before
  ${script}
  state >after; diff before after`,
];

const EXAMPLE = `kubectl apply -f ${root}/examples/hello; kubectl rollout status deployment/hello --timeout=4m
  kubectl exec deployment/hello -- bun -e 'console.log("exec", "works")'`;

const ways: Record<string, string> = {
  up: `export KUBECONFIG=$HOME/.kubun/admin.kubeconfig
    doctor=0; kubun doctor >doctor || doctor=$?
    up=0; kubun up --detach >up 2>&1 || up=$?
    if [ $up = 0 ]; then [ $doctor = 0 ]; else
      [ $doctor = 1 ]; grep -- --allow-unenforced-limits doctor up; state | diff before -
      kubun up --detach --allow-unenforced-limits
    fi
    ${EXAMPLE}; kubun down --purge --grace-period 0`,
  kind: `KUBUN_ALLOW_UNENFORCED_LIMITS=1 kubun kind create cluster; ${EXAMPLE}; kubun kind delete cluster`,
};

const hasV2 = cgroups().hierarchies.some(({ controllers }) => controllers.length === 0);

describe.skipIf(lacks(...containers, "kubectl", "findmnt", "slirp4netns", ["cgroup v2", hasV2]))(
  "under a cgroup root with",
  () => {
    let network: TestNetwork;
    let hosts = 0;
    beforeAll(async () => {
      network = await TestNetwork.create();
    });
    afterAll(() => network?.[Symbol.asyncDispose]());

    const run = async (prepare: string, script: string): Promise<string> => {
      await using host = await network.host(`sandbox${hosts++}`);
      return await host.ok(sandbox(prepare, script), { timeout: 400_000 });
    };

    for (const [name, prepare] of Object.entries(roots)) {
      for (const [way, script] of Object.entries(ways))
        test(`${name}, ${way} runs the example, and the root is unchanged afterwards`, async () => {
          expect(await run(prepare, script)).toContain("exec works");
        }, 400_000);

      test(`${name}, npm start calls real pods, and the root is unchanged afterwards`, async () => {
        expect(await run(prepare, `(cd ${root}; npm start)`)).toContain("Hello from hello-");
      }, 400_000);
    }
  },
);
