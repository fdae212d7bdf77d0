// crictl's commands that carry a container's input and output.
import { dirname, join } from "node:path";
import { parseDuration } from "../../../api/codec/time.ts";
import type { Cri } from "../../../kubelet/cri/client.ts";
import { type LogSource, logLines } from "../../../kubelet/server/log-reader.ts";
import { ContainerState, type ContainerStatus } from "../../../rpc/gen/cri/runtime_pb.ts";
import { dialExec, type RemoteCommand } from "../../../rpc/remotecommand/exec-client.ts";
import { exitCode } from "../../../rpc/remotecommand/protocol.ts";
import { bool, integer, text, UsageError } from "../../model/flags.ts";
import { withShort } from "../../model/stand-in.ts";
import { containerId } from "./containers.ts";
import { subcommand } from "./subcommand.ts";

/** Milliseconds between two checks of whether a followed container has exited. */
const STATE_INTERVAL = 1000;

const statusOf = async (cri: Cri, id: string): Promise<ContainerStatus> =>
  (await cri.runtime.containerStatus({ containerId: id })).status!;

function logSource(cri: Cri, status: ContainerStatus, path: string): LogSource {
  let isRunning = status.state === ContainerState.CONTAINER_RUNNING && path === status.logPath;
  return {
    path,
    running: () => isRunning,
    onChange(notify) {
      const timer = setInterval(async () => {
        // A container that was removed has no status.
        const current = await statusOf(cri, status.id).catch(() => undefined);
        isRunning = current?.state === ContainerState.CONTAINER_RUNNING;
        notify();
      }, STATE_INTERVAL);
      return () => clearInterval(timer);
    },
  };
}

function previousLog({ logPath, metadata }: ContainerStatus): string {
  if (!metadata?.attempt)
    throw new Error(`previous terminated container ${metadata?.name} not found`);
  return join(dirname(logPath), `${metadata.attempt - 1}.log`);
}

/** Returns milliseconds since the epoch. */
function parseSince(since: string): number {
  if (since === "") return 0;
  const time = /^\d{4}-/.test(since) ? Date.parse(since) : Date.now() - parseDuration(since) / 1e6;
  if (Number.isNaN(time)) throw new UsageError(`--since ${since} is neither a time nor a duration`);
  return time;
}

const logs = subcommand({
  names: ["logs"],
  usage: "CONTAINER",
  flags: {
    follow: withShort("f", bool(false, "print new lines until the container exits")),
    previous: withShort("p", bool(false, "print the log of the attempt before")),
    tail: integer("N", -1, "only the last N lines", [-1, Number.MAX_SAFE_INTEGER]),
    since: text("TIME", "", "only lines after a time, or of a duration such as 42m"),
    timestamps: withShort("t", bool(false, "print each line's time")),
  },
  async run({ follow, previous, tail, since, timestamps }, [prefix], connect) {
    const start = parseSince(since);
    const cri = await connect();
    const status = await statusOf(cri, await containerId(cri, prefix!));
    const source = logSource(cri, status, previous ? previousLog(status) : status.logPath);
    const options = tail < 0 ? { follow } : { follow, tail };
    let isAtLineStart = true;
    for await (const lines of logLines(source, options, new AbortController().signal))
      for (const { time, stream, content, partial } of lines) {
        if (Date.parse(time) < start) continue;
        const prefix = Buffer.from(timestamps && isAtLineStart ? `${time} ` : "");
        process[stream].write(Buffer.concat([prefix, content, Buffer.from(partial ? "" : "\n")]));
        isAtLineStart = !partial;
      }
  },
});

async function copyOutput(
  from: AsyncIterable<Uint8Array> | undefined,
  to: NodeJS.WriteStream,
): Promise<void> {
  for await (const chunk of from ?? [])
    if (!to.write(chunk)) await new Promise((resolve) => to.once("drain", resolve));
}

async function copyInput({ stdin }: RemoteCommand): Promise<void> {
  if (!stdin) return;
  for await (const chunk of process.stdin) await stdin.write(chunk);
  stdin.end();
}

/** Hands the terminal to the command, until the result is disposed. */
function shareTerminal(remote: RemoteCommand): Disposable {
  const resize = (): void =>
    remote.resize({ width: process.stdout.columns, height: process.stdout.rows });
  process.stdin.setRawMode(true);
  process.stdout.on("resize", resize);
  resize();
  return { [Symbol.dispose]: () => void process.stdin.setRawMode(false) };
}

const exec = subcommand({
  names: ["exec"],
  usage: "CONTAINER COMMAND [ARGUMENT]...",
  forwardsArguments: true,
  flags: {
    interactive: withShort("i", bool(false, "pass on standard input")),
    tty: withShort("t", bool(false, "give the command a terminal")),
  },
  async run({ interactive, tty }, [prefix, ...words], connect) {
    if (tty && !(interactive && process.stdin.isTTY))
      throw new UsageError("--tty needs --interactive, and a terminal as standard input");
    const cri = await connect();
    const streams = { stdin: interactive, stdout: true, stderr: !tty, tty };
    const cmd = words[0] === "--" ? words.slice(1) : words;
    const id = await containerId(cri, prefix!);
    const { url } = await cri.runtime.exec({ containerId: id, cmd, ...streams });
    const remote = await dialExec({ url }, streams);
    using _terminal = tty ? shareTerminal(remote) : undefined;
    // The command may exit before it has read its input.
    copyInput(remote).catch(() => {});
    const [status] = await Promise.all([
      remote.status,
      copyOutput(remote.stdout, process.stdout),
      copyOutput(remote.stderr, process.stderr),
    ]);
    remote.close();
    const code = exitCode(status);
    if (code === 0) return;
    // crictl itself exits with 1, whatever the command's exit code.
    const reason = code ? `command terminated with exit code ${code}` : status.message;
    throw new Error(`execing command in container ${prefix}: ${reason}`);
  },
});

export const streamCommands = [logs, exec];
