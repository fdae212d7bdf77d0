// `bun start` or `deno task start`: runs examples/hello on a temporary cluster, and calls it.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { Client } from "kubun/client";
import { isDeno, kubun, startCluster, type TemporaryCluster } from "./cluster.ts";
import { callService, deploy, rollOut } from "./hello.ts";

const interrupt = new AbortController();
const { signal } = interrupt;
for (const name of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(name, () => interrupt.abort());

const messageOf = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);

function adviceForRealPods(): string {
  const command = isDeno ? 'sudo "$(command -v deno)" task start' : "sudo scripts/run start";
  if (process.platform !== "linux") return `run '${command}' in a Linux virtual machine.`;
  if (process.getuid?.() !== 0)
    return `run '${command}', or see docs/install.md#run-pods-without-root.`;
  return "fix that and run this again. A container needs 'docker run --privileged'.";
}

/** Returns undefined, and says why, if this user cannot run containers here. */
async function startRealNode(): Promise<TemporaryCluster | undefined> {
  try {
    // A sandbox may have no cgroups, and the example does not need its memory limit.
    return await startCluster(["--nodes=1", "--allow-unenforced-limits"], signal);
  } catch (error) {
    signal.throwIfAborted();
    console.log("No container runs: the node is simulated, because a real one did not start.\n");
    console.log(messageOf(error).replace(/^/gm, "  "));
    console.log(`\nFor real pods, ${adviceForRealPods()}\n`);
    return undefined;
  }
}

async function main(): Promise<void> {
  console.log("Starting a temporary cluster");
  const real = await startRealNode();
  await using cluster = real ?? (await startCluster([], signal));
  const { kubeconfig } = cluster;
  using client = await Client.connect("start", { kubeconfig, protocol: "grpc-web" });

  console.log("Deploying examples/hello");
  await deploy(client);
  const pods = await rollOut(client, signal);
  if (real) await callService(client, pods, signal);
  else console.log("Not calling the Service, because simulated pods cannot answer");

  console.log("Listing the pods over gRPC-Web");
  const { items } = await client.in("v1/Pod", "default").list();
  for (const { metadata, spec, status } of items)
    console.log(`  ${metadata.name}  ${status?.phase}  ${status?.podIP}  on ${spec.nodeName}`);

  if (process.stdin.isTTY && process.stdout.isTTY) {
    console.log(`\nTo use the cluster in another terminal:\n\n  export KUBECONFIG=${kubeconfig}\n`);
    const command = kubun("console", "--kubeconfig", kubeconfig, "--browser=false");
    const webConsole = spawn(...command, { stdio: "inherit" });
    const closed = once(webConsole, "close");
    await cluster.deleted;
    webConsole.kill();
    await closed;
  }
}

try {
  await main();
  console.log("Deleted the cluster");
} catch (error) {
  if (!signal.aborted) console.error(messageOf(error));
  process.exitCode = signal.aborted ? 130 : 1;
}
