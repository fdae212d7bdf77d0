// Tests the runtime where PID 1 reaps no orphans, as in a container that was started without an
// init.
import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { containers, lacks } from "../testing/needs.ts";
import { until } from "../testing/until.ts";
import { TestHost } from "./testing/host.ts";
import { runPod, startContainer, waitForExit } from "./testing/pods.ts";

/** A runtime in a PID namespace of its own, whose first process only waits. */
async function serveWithoutReaper(host: TestHost): Promise<AsyncDisposable> {
  const serve = [
    process.execPath,
    join(import.meta.dir, "testing/serve.ts"),
    JSON.stringify(host.options),
  ];
  const idleInit = `Bun.spawn(${JSON.stringify(serve)}, { stdio: ["ignore", "inherit", "inherit"] })`;
  const namespaces = ["unshare", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"];
  const child = Bun.spawn([...namespaces, process.execPath, "-e", idleInit], {
    stdout: "pipe",
    stderr: "ignore",
  });
  const { value } = await child.stdout.getReader().read();
  expect(new TextDecoder().decode(value)).toBe("ready\n");
  host.connect();
  return {
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await child.exited;
    },
  };
}

/** Returns the PID of the OCI runtime's exec process, once its command runs. */
function execProcess(host: TestHost, id: string): number | undefined {
  const dir = join(host.options.root, "containers", id);
  const session = readdirSync(dir).find((name) => name.startsWith("exec-"));
  if (session === undefined || !readdirSync(join(dir, session)).includes("pid")) return undefined;
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return pids.map(Number).find((pid) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, "utf8").includes(`${session}/pid`);
    } catch (error) {
      if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return false;
      throw error;
    }
  });
}

test.skipIf(lacks(...containers))(
  "a container exits even if an exec'd command in it has lost its parent",
  async () => {
    await using host = new TestHost();
    await using _ = await serveWithoutReaper(host);
    await host.busybox();
    const pod = await runPod(host);
    const containerId = await startContainer(host, pod, "sleep 600");
    const command = host.runtime
      .execSync({ containerId, cmd: ["sleep", "600"], timeout: 0n })
      .catch(() => {});
    process.kill(
      await until("the command to start", () => execProcess(host, containerId)),
      "SIGKILL",
    );
    await command;
    await host.runtime.stopContainer({ containerId, timeout: 0n });
    expect((await waitForExit(host, containerId)).exitCode).toBe(137);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  },
);
