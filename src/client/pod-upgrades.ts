// PodAccess with the exec and portforward subresources, which every API server has.
import { StatusError } from "../api/status.ts";
import { type DialTarget, UpgradeRefused } from "../rpc/remotecommand/dial.ts";
import type { RemoteCommand } from "../rpc/remotecommand/exec-client.ts";
import { LocalForward } from "../rpc/remotecommand/local-forward.ts";
import { execQuery, exitCode } from "../rpc/remotecommand/protocol.ts";
import { openExec, openPortForward } from "../rpc/remotecommand/websocket-client.ts";
import type { HttpTransport } from "./http.ts";
import { statusErrorOf } from "./model/requests.ts";
import { pathOf } from "./path.ts";
import type { CommandOutput, CommandRequest, ForwardRequest, PortForward } from "./pod-access.ts";
import { pods } from "./resources.ts";

async function upgrade<T>(
  http: HttpTransport,
  path: string,
  signal: AbortSignal,
  dial: (target: DialTarget) => Promise<T>,
): Promise<T> {
  try {
    return await dial(await http.upgradeTarget(path, signal));
  } catch (error) {
    if (!(error instanceof UpgradeRefused)) throw error;
    if (error.status === 401) http.renewCredentials();
    throw await statusErrorOf(new Response(new Uint8Array(error.body), { status: error.status }));
  }
}

async function drain(from: RemoteCommand["stdout"], to: CommandOutput["onStdout"]): Promise<void> {
  for await (const chunk of from ?? []) await to(chunk);
}

export async function run(
  http: HttpTransport,
  { namespace, pod, container, command, stdin }: CommandRequest,
  output: CommandOutput,
  signal: AbortSignal,
): Promise<number> {
  const streams = { stdin: Boolean(stdin?.length), stdout: true, stderr: true, tty: false };
  const path = pathOf({ ...pods, namespace, name: pod, subresource: "exec" });
  const query = execQuery(streams, container, command);
  const remote = await upgrade(http, `${path}?${query}`, signal, (target) =>
    openExec(target, streams),
  );
  signal.addEventListener("abort", remote.close);
  try {
    signal.throwIfAborted();
    void remote.stdin?.write(stdin!);
    remote.stdin?.end();
    await Promise.all([
      drain(remote.stdout, output.onStdout),
      drain(remote.stderr, output.onStderr),
    ]);
    const status = await remote.status;
    signal.throwIfAborted();
    const code = exitCode(status);
    if (code === undefined) throw new StatusError({ code: 500, ...status });
    return code;
  } finally {
    signal.removeEventListener("abort", remote.close);
    remote.close();
  }
}

/** Opens a tunnel to the ports of a pod. */
export function dialPod(
  http: HttpTransport,
  namespace: string,
  name: string,
  signal: AbortSignal,
): ReturnType<typeof openPortForward> {
  const path = pathOf({ ...pods, namespace, name, subresource: "portforward" });
  return upgrade(http, path, signal, openPortForward);
}

export async function forward(
  http: HttpTransport,
  { namespace, pod, port, localPort, onError }: ForwardRequest,
  signal: AbortSignal,
): Promise<PortForward> {
  const dial = () => dialPod(http, namespace, pod, signal);
  // Reports a missing pod or permission now, and not at the first connection.
  (await dial()).close();
  const local = new LocalForward({ dial, port, onError });
  const boundPort = await local.listen(localPort);
  const close = (): void => {
    signal.removeEventListener("abort", close);
    local.close();
  };
  signal.addEventListener("abort", close);
  if (signal.aborted) close();
  signal.throwIfAborted();
  return { localPort: boundPort, close, [Symbol.dispose]: close };
}
