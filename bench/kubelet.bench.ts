// Pods on a kubun node, compared with bare CRI calls to containerd, which are a lower bound for any
// kubelet. It uses the containerd, shim and ctr on PATH.
import { startContainerd } from "../src/kubelet/testing/containerd.ts";
import { containerdContainers, unmet } from "../src/testing/needs.ts";
import { Account } from "./kubelet/account.ts";
import { type CriPod, CriPods } from "./kubelet/cri.ts";
import { KubunNode } from "./kubelet/node.ts";
import { Lines } from "./lines.ts";
import { findPeer } from "./peers.ts";
import type { BenchOptions, Row } from "./report.ts";

const LOG_MIB = 64;
/** A line of 64 bytes, over and over. */
const logger = ["sh", "-c", `yes ${"0123456789".repeat(6)}012 | head -c ${LOG_MIB << 20}`];

async function milliseconds(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}

/** The CPU time in milliseconds that an account uses during `work`. */
async function cpuTime(account: Account, work: () => Promise<unknown>): Promise<number> {
  const before = account.seconds;
  await work();
  return (account.seconds - before) * 1000;
}

/** Measures the same CRI calls on either runtime. */
async function calls(isOurs: boolean, cri: CriPods, lines: Lines): Promise<void> {
  let pod: CriPod;
  const took = await milliseconds(async () => {
    pod = await cri.start();
  });
  lines.add(isOurs, took, "a pod by calls of the CRI", "ms", "ahead", false);
  for (let n = 0; n < 5; n++)
    lines.add(
      isOurs,
      await milliseconds(() => cri.exec(pod)),
      "a command in a container, there and back",
      "ms",
      "ahead",
      false,
    );
  await cri.remove(pod!);
}

async function logs(isOurs: boolean, cri: CriPods, lines: Lines): Promise<void> {
  const pod = await cri.start(logger);
  lines.add(
    isOurs,
    LOG_MIB / (await cri.lifetime(pod)),
    "written to a container's log",
    "MiB/s",
    "ahead",
  );
  await cri.remove(pod);
}

async function idle(
  accounts: readonly [isOurs: boolean, Account][],
  lines: Lines,
  podCount: number,
  seconds: number,
): Promise<void> {
  // Let the events of the last start finish.
  await Bun.sleep(5000);
  const before = accounts.map(([, account]) => account.seconds);
  await Bun.sleep(seconds * 1000);
  for (const [i, [isOurs, account]] of accounts.entries())
    lines.add(
      isOurs,
      ((account.seconds - before[i]!) / seconds) * 100,
      `of a core, idle with ${podCount} pods`,
      "%",
      "< 1",
      false,
    );
}

export default async function kubelet({ quick }: BenchOptions): Promise<Row[]> {
  const reason = unmet(...containerdContainers);
  if (reason) console.error(`without containerd beside it, which ${reason}`);
  const lines = new Lines("kubelet");
  await using node = await KubunNode.start();
  await using ours = await CriPods.connect(node.socket, node.dir, node.cgroupRoot);
  await using containerd = reason ? undefined : await startContainerd({ hostPorts: false });
  await using account = containerd && new Account();
  if (containerd) account!.add(containerd.pid);
  await using theirs =
    containerd && (await CriPods.connect(containerd.socket, containerd.dir, containerd.cgroupRoot));

  await node.run("first");
  await node.delete("first");
  if (theirs) await theirs.remove(await theirs.start());
  const singlePodMetric = "a pod, from its creation until it is Ready";
  const spent = "CPU time to start";
  for (let i = 0; i < (quick ? 5 : 20); i++) {
    const name = `alone-${i}`;
    let took = 0;
    lines.add(
      true,
      await cpuTime(node.account, async () => {
        took = await milliseconds(() => node.run(name));
      }),
      spent,
      "ms",
      "ahead",
      false,
    );
    lines.add(true, took, singlePodMetric, "ms", "80", false);
    await node.delete(name);
    if (!theirs) continue;
    let pod: CriPod;
    lines.add(
      false,
      await cpuTime(account!, async () => {
        took = await milliseconds(async () => {
          pod = await theirs.start();
        });
      }),
      spent,
      "ms",
      "ahead",
      false,
    );
    lines.add(false, took, singlePodMetric, "ms", "80", false);
    await theirs.remove(pod!);
  }
  for (const measure of [
    ...Array<typeof calls>(quick ? 3 : 10).fill(calls),
    ...Array<typeof logs>(quick ? 1 : 3).fill(logs),
  ]) {
    await measure(true, ours, lines);
    if (theirs) await measure(false, theirs, lines);
  }

  const [atOnce, more] = quick ? [20, 0] : [100, 10];
  const names = Array.from({ length: atOnce }, (_, i) => `many-${i}`);
  const many = `${atOnce} pods at once`;
  lines.add(
    true,
    (await milliseconds(() => Promise.all(names.map((name) => node.run(name))))) / 1000,
    many,
    "s",
    "5",
    false,
  );
  if (theirs)
    lines.add(
      false,
      (await milliseconds(() => Promise.all(names.map(() => theirs.start())))) / 1000,
      many,
      "s",
      "5",
      false,
    );
  for (let i = 0; i < more; i++) await Promise.all([node.run(`more-${i}`), theirs?.start()]);
  await idle(
    [
      [true, node.account],
      ...(account ? [[false, account] as const satisfies [boolean, Account]] : []),
    ],
    lines,
    atOnce + more,
    quick ? 10 : 60,
  );
  return lines.rows(containerd ? `the CRI of ${findPeer("containerd")!.title}` : null);
}
