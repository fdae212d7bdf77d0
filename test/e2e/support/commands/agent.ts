// Runs on a test host, and acts there for the test. Entering the host's namespaces for each call,
// or starting kubectl for each request, would take more CPU time than the commands under test.
import { readText } from "../../../../src/platform/files.ts";
import type { Result } from "../cluster.ts";

export interface Kill {
  /** Milliseconds of CPU time, so that a busy machine does not move the point. */
  after: number;
  /** Also kills the process that `--detach` has started. */
  withChildren: boolean;
}

/** Milliseconds. */
const COMMAND_TIMEOUT = 240_000;
const REQUEST_TIMEOUT = 10_000;
const SAMPLE_INTERVAL = 4;

function killIfDue(pid: number, { after, withChildren }: Kill): void {
  try {
    const family = [
      pid,
      ...(readText(`/proc/${pid}/task/${pid}/children`)?.match(/\d+/g) ?? []).map(Number),
    ];
    const nanoseconds = family.reduce(
      (sum, each) => sum + Number.parseInt(readText(`/proc/${each}/schedstat`) ?? "0", 10),
      0,
    );
    if (nanoseconds >= after * 1e6)
      for (const each of withChildren ? family : [pid]) process.kill(each, "SIGKILL");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

let listener: { stop(closeConnections: boolean): void } | undefined;

const calls = {
  async sh(line: string, cwd: string, kill?: Kill): Promise<Result> {
    // Signals have to reach the command, and not its shell.
    const child = Bun.spawn(["sh", "-ec", /[;&\n]/.test(line) ? line : `exec ${line}`], {
      cwd,
      stderr: "pipe",
      timeout: COMMAND_TIMEOUT,
    });
    const timer = kill ? setInterval(killIfDue, SAMPLE_INTERVAL, child.pid, kill) : undefined;
    const exited = child.exited.finally(() => clearInterval(timer));
    const [stdout, stderr, code] = await Promise.all([
      new Response(child.stdout).text(),
      new Response(child.stderr).text(),
      exited,
    ]);
    return { code, stdout, stderr };
  },

  /** The status is 0 if there is no response. */
  async request(
    kubeconfig: string,
    method: string,
    path: string,
    body?: object,
  ): Promise<{ status: number; text: string }> {
    const config = readText(kubeconfig) ?? "";
    const field = (name: string): string =>
      new RegExp(`${name}"?: "?([^\\s"]+)`).exec(config)?.[1] ?? "";
    const [ca, cert, key] = ["certificate-authority", "client-certificate", "client-key"].map(
      (name) => atob(field(`${name}-data`)),
    );
    try {
      const response = await fetch(field("server") + path, {
        method,
        headers: { "content-type": "application/json" },
        body: body ? JSON.stringify(body) : undefined,
        tls: { ca, cert, key },
        proxy: false,
        signal: AbortSignal.timeout(REQUEST_TIMEOUT),
      });
      return { status: response.status, text: await response.text() };
    } catch (error) {
      return { status: 0, text: String(error) };
    }
  },

  /** Listens on this port, unless it is in use, and no longer on the one before. */
  async occupy(port?: number): Promise<void> {
    listener?.stop(true);
    try {
      listener = port
        ? Bun.listen({ hostname: "0.0.0.0", port, socket: { data: (socket) => void socket.end() } })
        : undefined;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    }
  },
};

export type Calls = typeof calls;

Bun.serve({
  unix: process.argv[2]!,
  async fetch(request, server) {
    server.timeout(request, 0);
    const [name, ...args] = (await request.json()) as [keyof Calls, ...unknown[]];
    return Response.json((await Reflect.apply(calls[name], undefined, args)) ?? null);
  },
});
console.log("listening");
