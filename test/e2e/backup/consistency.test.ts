// Backups and clones of a pod whose two volumes must agree, and what its pause must not do.
// KUBUN_PROGRAM chooses another executable.
//
// @slow-variants containerd
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { containers, exhaustive, isExhaustive, lacks } from "../../../src/testing/needs.ts";
import { until } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { addUser, userCommand } from "../support/ordinary-user.ts";

/** At every instant, `debits` has as many bytes as `credits`, or one more. Other files sort around them. */
const LEDGER = `
  [ -e /two/credits ] || for at in one/a one/z two/a two/z; do /busybox head -c 4m /dev/urandom >/$at.data; done
  /busybox truncate -s $(/busybox stat -c %s /two/credits || echo 0) /one/debits
  while :; do echo >>/one/debits; echo >>/two/credits; /busybox usleep 1000; done`;

const volumes = ["one", "two"];
const probe = { exec: { command: ["/busybox", "true"] }, periodSeconds: 1, failureThreshold: 1 };
const manifest = JSON.stringify({
  apiVersion: "v1",
  kind: "List",
  items: [
    ...volumes.map((name) => ({
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata: { name },
      spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
    })),
    {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "ledger" },
      spec: {
        terminationGracePeriodSeconds: 0,
        securityContext: { runAsUser: 1000 },
        volumes: volumes.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
        containers: [
          {
            name: "ledger",
            // Nothing listens on that port.
            image: "localhost:1/ledger:local",
            command: ["/busybox", "sh", "-c", LEDGER],
            volumeMounts: volumes.map((name) => ({ name, mountPath: `/${name}` })),
            livenessProbe: probe,
          },
        ],
      },
    },
  ],
});

type Shell = (script: string, stdin?: string) => Promise<string>;

const fileIn = (dataDir: string, name: string): string =>
  `$(echo ${dataDir}/node/volumes/*/${name})`;

async function expectWriting(sh: Shell, dataDir = ".kubun"): Promise<void> {
  const size = async () => Number(await sh(`stat -c %s ${fileIn(dataDir, "credits")}`));
  const before = await until("the ledger", size);
  await until("the ledger to grow", async () => (await size()) > before);
}

async function startLedger(sh: Shell, flags = ""): Promise<void> {
  await sh(`kubun up --detach ${flags}; mkdir box; cp $(command -v busybox) box
    kubun image build box -t localhost:1/ledger:local`);
  await sh(
    "kubectl apply -f -; kubectl wait pod/ledger --for=condition=Ready --timeout=2m",
    manifest,
  );
  await expectWriting(sh);
}

async function expectAgreement(sh: Shell, dataDir: string): Promise<void> {
  const sizes = await sh(`stat -c %s ${fileIn(dataDir, "debits")} ${fileIn(dataDir, "credits")}`);
  const [debits = 0, credits = 0] = sizes.split("\n").map(Number);
  expect(credits).toBeGreaterThan(0);
  expect([0, 1]).toContain(debits - credits);
}

async function expectConsistentCopies(sh: Shell): Promise<void> {
  await sh("kubun clone .kubun ./cloned --start=false");
  await expectAgreement(sh, "cloned");
  await sh("kubun backup all.backup --volumes; kubun restore all.backup --data-dir restored");
  await expectAgreement(sh, "restored");
  await expectWriting(sh);
}

async function hostIn(network: TestNetwork, name: string): Promise<TestHost> {
  const host = await network.host(name);
  if (process.env.KUBUN_PROGRAM) host.install([process.env.KUBUN_PROGRAM]);
  return host;
}

describe.skipIf(lacks(...containers, "busybox", "strace"))("as root", () => {
  let network: TestNetwork;
  let host: TestHost;
  const shellOf =
    (on: () => TestHost): Shell =>
    (script, stdin) =>
      on().sh(`export KUBECONFIG=$PWD/.kubun/admin.kubeconfig; ${script}`, { stdin });
  const sh = shellOf(() => host);
  /** A backup that strace delays at its second read of a file, which is in the pause. */
  const slowBackup = `strace -o /dev/null -P ${fileIn("$PWD/.kubun", "credits")} \
    -e inject=pread64:delay_enter=3s:when=2 sh -c 'echo $$ >backup.pid; exec kubun backup slow.backup'`;
  const mainPid = `$(sed -n 's/^  "pid": \\([0-9]*\\).*/\\1/p' .kubun/cluster.json)`;

  beforeAll(async () => {
    network = await TestNetwork.create();
    host = await hostIn(network, "one");
    await startLedger(sh);
  });
  afterAll(() => network?.[Symbol.asyncDispose]());

  test("a backup and a clone have a pod's volumes of one instant", () =>
    expectConsistentCopies(sh));

  test("a pause fails no probe, and no kubectl exec", async () => {
    await duringPause("kubectl exec ledger -- /busybox true", slowBackup);
    await expectWriting(sh);
    expect(await sh("kubectl get events --field-selector reason=Unhealthy -o name")).toBe("");
    expect(await sh("kubectl get pod ledger -o jsonpath={..restartCount}")).toBe("0");
  });

  /** Starts a backup, and runs `script` during its pause. */
  async function duringPause(script: string, command = `! ${slowBackup}`): Promise<void> {
    const backup = sh(command);
    await until("the pause", () =>
      sh(
        "grep -rl FROZEN --include=freezer.state /sys/fs/cgroup || grep -rlx 1 --include=cgroup.freeze /sys/fs/cgroup",
      ),
    );
    await sh(script);
    await backup;
  }

  test("a killed backup leaves no container paused, even while the kubelet is stuck", async () => {
    await using _ = { [Symbol.asyncDispose]: async () => void (await sh(`kill -CONT ${mainPid}`)) };
    await duringPause(`kill -STOP ${mainPid}; kill -KILL $(cat backup.pid)`);
    await expectWriting(sh);
  });

  test("the kubelet resumes the containers if the backup's guard is killed too", async () => {
    await duringPause("pid=$(cat backup.pid); kill -KILL $(cat /proc/$pid/task/*/children) $pid");
    await expectWriting(sh);
  });

  test("a backup fails while a process outside the pods writes to a volume", async () => {
    const outside = `${fileIn(".kubun", "credits")}.outside`;
    // A small file can be copied between two turns of the writer, and that copy is consistent.
    const output = await sh(`file=${outside}; head -c 100M /dev/urandom >$file
      (while :; do echo 1<>$file; done) & trap "kill $!; wait; rm $file" EXIT
      ! kubun backup refused.backup 2>&1; rm refused.backup`);
    expect(output).toMatch(
      /lacks .* pvc-.*no consistent copy .* keeps writing to .*credits.outside/,
    );
    await expectWriting(sh);
  });

  describe("on a machine without the image or a registry", () => {
    let other: TestHost;
    const there = shellOf(() => other);
    const restore = (file: string, code = 0): Promise<string> => {
      copyFileSync(join(host.home, file), join(other.home, file));
      return there(
        `kubun restore ${file}; code=0; kubun up --detach 2>&1 || code=$?; test $code = ${code}`,
      );
    };
    const status = async () => (await other.run(["kubun", "status"])).stdout;

    beforeAll(async () => {
      other = await hostIn(network, "two");
      await sh(
        "kubun backup default.backup; kubun backup bare.backup --volumes=false --images=false",
      );
    });

    test("the restore of a default backup runs the application", async () => {
      expect(await restore("default.backup")).toMatch(
        /^Restored \d+ objects, 1 image and 2 volumes/,
      );
      await expectWriting(there);
      expect(await there("cat .kubun/node/volumes/*/*.data | sha1sum")).toBe(
        await sh("cat .kubun/node/volumes/*/*.data | sha1sum"),
      );
      expect(await there("kubectl get events -o jsonpath={..reason}; ls .kubun")).not.toMatch(
        /Pulling|restored-images/,
      );
      await there("kubun down --purge --grace-period 0");
    });

    test("restore and status name the volumes and images that a backup lacks", async () => {
      expect(await restore("bare.backup", 1)).toMatch(
        /lacks these local images.*: localhost:1\/ledger:local.*lacks the data of these volumes.*: pvc-\S+, pvc-/s,
      );
      const missing = await status();
      expect(missing).toMatch(/PVC default\/one is missing/);
      expect(await there("ls .kubun/node/volumes")).toBe("");
      for (const [, remedy] of missing.matchAll(/'(mkdir .*?)'/g)) await there(remedy!);
      await there("kubectl annotate pod ledger retry=now");
      await until("the image to be named", async () =>
        /cannot be pulled: localhost:1\/ledger:local/.test(await status()),
      );
    });
  });
});

describe.skipIf(
  lacks(...containers, "busybox", "setpriv", "newuidmap", "slirp4netns", "/etc/subuid"),
)("without root", () =>
  test.each([
    ["with a cgroup", "", ""],
    ["without cgroups", "unset KUBUN_CGROUP; ", "--allow-unenforced-limits"],
  ])("%s, a backup and a clone have a pod's volumes of one instant", async (_, setUp, flags) => {
    await using own = await TestNetwork.create();
    const host = await hostIn(own, "laptop");
    const home = await addUser(host);
    const sh: Shell = (script, stdin) =>
      host.ok(userCommand(home, setUp + script), { stdin, timeout: 180_000 });
    await startLedger(sh, flags);
    await expectConsistentCopies(sh);
    if (!isExhaustive) return;
    await sh(`kubun down --grace-period 0; kubun up --detach --data-dir restored ${flags}`);
    await expectWriting(sh, "restored");
  }),
);

test.skipIf(lacks(...containers, "busybox", exhaustive))(
  "isolated nodes have consistent scheduled backups, which run the application",
  async () => {
    await using network = await TestNetwork.create();
    const host = await hostIn(network, "one");
    const sh: Shell = (script, stdin) =>
      host.sh(`export KUBECONFIG=$PWD/.kubun/admin.kubeconfig; ${script}`, { stdin });
    await startLedger(sh, "--isolate-nodes");
    await expectConsistentCopies(sh);
    await sh("kubun up --detach --backup-schedule '@every 1h' --backup-to scheduled");
    const file = await until("a scheduled backup", () => sh("ls scheduled/*.backup"));
    await sh(`kubun down --purge --grace-period 0; kubun restore ${file}`);
    await expectAgreement(sh, ".kubun");
    await sh("kubun up --detach");
    await expectWriting(sh);
  },
  300_000,
);
