// A cluster whose data is behind a symbolic link, in a directory with an awkward name and a default
// ACL, beside the user's own files.
//
// @slow-variants containerd
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setXattr } from "../../../src/platform/ffi.ts";
import { mountsUnder } from "../../../src/platform/linux/mount.ts";
import { eventually } from "../../../src/testing/until.ts";
import { kubun, ok, TestCluster, until } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";
import { kubectlOnPath } from "../support/tools.ts";

const place = mkdtempSync(join(tmpdir(), "kubun-folders-"));
const disk = join(place, `disk é:,\\%20#'"$HOME\n-x`);
const mine = join(place, "mine");
let cluster: TestCluster;

/**
 * What `setfacl -dm u:1001:rwx` sets on a directory with mode 755: a version, and the tag,
 * permissions and ID of each entry.
 */
const DEFAULT_ACL =
  "02000000 01000700ffffffff 02000700e9030000 04000500ffffffff 10000700ffffffff 20000500ffffffff";

beforeAll(async () => {
  mkdirSync(disk);
  setXattr(disk, "system.posix_acl_default", Buffer.from(DEFAULT_ACL.replaceAll(" ", ""), "hex"));
  mkdirSync(join(mine, "sub/deep"), { recursive: true });
  for (const file of ["file", "sub/file", "sub/deep/file"])
    writeFileSync(join(mine, file), "theirs");
  symlinkSync(disk, join(place, "link"));
  // As hardened machines have it for root.
  const umask = process.umask(0o077);
  try {
    cluster = await TestCluster.up([], { dir: join(place, "link") });
  } finally {
    process.umask(umask);
  }
  await buildBox(cluster);
});
afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  rmSync(place, { recursive: true, force: true });
});

/** Creates a pod with a hostPath, a subPath of it, and a ConfigMap's file. */
async function create(name: string, script: string): Promise<void> {
  const volumeMounts = [
    { name: "host", mountPath: "/host" },
    { name: "host", mountPath: "/part", subPath: "sub" },
    { name: "conf", mountPath: "/conf/a", subPath: "a" },
  ];
  const spec = {
    restartPolicy: "Never",
    terminationGracePeriodSeconds: 1,
    securityContext: { runAsUser: 1000 },
    containers: [{ name: "c", image: BOX, command: ["sh", "-c", script], volumeMounts }],
    volumes: [
      { name: "host", hostPath: { path: mine } },
      { name: "conf", configMap: { name: "conf" } },
    ],
  };
  await cluster.kubectl(["create", "-f", "-"], {
    stdin: JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name }, spec }),
  });
}

const files = () => (readdirSync(mine, { recursive: true }) as string[]).sort();

test("the line that `up` prints points a shell at the cluster", async () => {
  const said = await cluster.start();
  const script = `${said.slice(said.indexOf("export KUBECONFIG="))}"$0" get nodes -o name`;
  expect(await ok(["sh", "-c", script, kubectlOnPath()])).toStartWith("node/");
});

test("neither the default ACL nor the umask reaches a container", async () => {
  const script = `umask; umask 077
    for dir in /work /claimed /; do echo >$dir/new; busybox stat -c %a $dir/new; done
    busybox stat -c %a / /work
    echo user:x:1000:1000::/:/bin/sh >/etc/passwd; echo user:x:1000: >/etc/group; busybox chmod 644 /etc/passwd /etc/group
    busybox su user -c 'echo >/work/theirs && echo written'`;
  const volumes = [
    { name: "work", emptyDir: {} },
    { name: "claimed", persistentVolumeClaim: { claimName: "modes" } },
  ];
  const volumeMounts = volumes.map(({ name }) => ({ name, mountPath: `/${name}` }));
  const containers = [{ name: "c", image: BOX, command: ["sh", "-c", script], volumeMounts }];
  const metadata = { name: "modes" };
  const items = [
    {
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata,
      spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
    },
    {
      apiVersion: "v1",
      kind: "Pod",
      metadata,
      spec: { restartPolicy: "Never", containers, volumes },
    },
  ];
  await cluster.kubectl(["create", "-f", "-"], {
    stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
  });
  await eventually(async () =>
    expect(await cluster.kubectl(["logs", "modes"])).toBe(
      "0022\n600\n600\n600\n755\n777\nwritten\n",
    ),
  );
  await cluster.kubectl(["delete", "pod/modes", "pvc/modes", "--timeout=100s"]);
});

test("pods run, end and go, and the user's files stay", async () => {
  await cluster.kubectl(["create", "configmap", "conf", "--from-literal=a=1"]);
  await create("ends", "cat /host/sub/file /part/deep/file /conf/a");
  await create("stays", "while :; do sleep 1; done");
  const { uid } = (await cluster.json<{ metadata: { uid: string } }>(["get", "pod", "ends"]))
    .metadata;
  await cluster.kubectl([
    "wait",
    "pod/ends",
    "--for=jsonpath={.status.phase}=Succeeded",
    "--timeout=100s",
  ]);
  expect(await cluster.kubectl(["logs", "ends"])).toBe("theirstheirs1");
  const folder = join(cluster.dataDir, "node/kubelet/pods", uid);
  await until("its volumes to go", () => !existsSync(join(folder, "volume-subpaths")));
  await cluster.kubectl(["wait", "pod/stays", "--for=condition=Ready", "--timeout=100s"]);
  await cluster.kubectl(["delete", "pod", "ends", "--timeout=100s"]);
  await until("its folder to go", () => !existsSync(folder));
  expect(files()).toEqual(["file", "sub", "sub/deep", "sub/deep/file", "sub/file"]);
});

test("after a crash, down --purge takes the cluster away and nothing else", async () => {
  writeFileSync(join(cluster.dataDir, "notes"), "theirs");
  process.kill(cluster.state.pid, "SIGKILL");
  const { code, stdout, stderr } = await kubun([
    "down",
    "--purge",
    `--data-dir=${cluster.dataDir}`,
  ]);
  expect([code, stderr]).toEqual([0, ""]);
  // On a busy machine, `up` may also print what it is waiting for.
  expect(stdout).toEndWith(
    `stopped, data deleted except for files that do not belong to the cluster: notes in ${join(disk, "data")}\n`,
  );
  expect(readdirSync(cluster.dataDir)).toEqual(["notes"]);
  expect(mountsUnder(place)).toEqual([]);
  expect(files()).toEqual(["file", "sub", "sub/deep", "sub/deep/file", "sub/file"]);
  expect(readFileSync(join(mine, "sub/deep/file"), "utf8")).toBe("theirs");
});
