// Attach for stdinOnce containers. Output is read from the start of the log so that none is lost,
// and the runtime's attach carries the input.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { errorMessage } from "../../platform/errors.ts";
import type { Timer } from "../../platform/time/clock.ts";
import type { RuntimeContainer } from "../../pod/runtime-pod.ts";
import type { ExecSession, RemoteCommand, Sink, Upgrade } from "../../rpc/remotecommand/mod.ts";
import { formatRpcError } from "../cri/client.ts";
import type { LogLine } from "../cri/log-format.ts";
import type { PodContext } from "../pod/context.ts";
import type { PodManager } from "../pod/manager.ts";
import { AttachedOutput } from "./attached-output.ts";
import { HttpError } from "./http.ts";
import { logRecords } from "./log-reader.ts";

/**
 * Milliseconds to wait for the attach stream to confirm a held-back newline. A line written before
 * the attach is never confirmed.
 */
const NEWLINE_DELAY = 30;
/** Milliseconds for an exited container's log to catch up with the attach stream. */
const DRAIN_TIME = 500;

/** Whether an attach first replays the output that the container has already written. */
export function attachesFromStart(pod: coreV1.Pod, name: string): boolean {
  const c = [...pod.spec.containers, ...(pod.spec.initContainers ?? [])].find(
    (x) => x.name === name,
  );
  return Boolean(c?.stdin && c.stdinOnce && !c.tty);
}

export interface AttachInput {
  context: PodContext;
  pods: PodManager;
  uid: string;
  container: RuntimeContainer;
  upgrade: Upgrade;
}

/**
 * Serves an attach with all of the container's output, until it exits. Throws HttpError before the
 * upgrade is accepted.
 */
export async function attachFromStart(input: AttachInput): Promise<void> {
  const { acceptExec, execStreams, failureStatus, successStatus } = await import(
    "../../rpc/remotecommand/mod.ts"
  );
  const streams = execStreams(
    new URL(input.upgrade.request.url ?? "/", "http://localhost").searchParams,
  );
  const url = await runtimeAttach(input);
  const session = await acceptExec(input.upgrade, streams);
  if (!session) return;
  try {
    await new Attachment(input, session).run(url);
    session.finish(successStatus);
  } catch (error) {
    session.finish(failureStatus(errorMessage(error)));
  }
}

/** Returns the runtime's attach URL, or undefined if the container has exited. */
async function runtimeAttach({
  context,
  uid,
  container,
}: AttachInput): Promise<string | undefined> {
  if (container.state !== "running") return undefined;
  try {
    return (
      await context.cri.runtime.attach({
        containerId: container.id,
        stdin: true,
        stdout: true,
        stderr: true,
        tty: false,
      })
    ).url;
  } catch (error) {
    const rt = await context.pleg.refresh(uid);
    if (rt.containers.find((c) => c.id === container.id)?.state !== "running") return undefined;
    throw new HttpError(500, formatRpcError(error), { cause: error });
  }
}

class Attachment {
  readonly #input: AttachInput;
  readonly #session: ExecSession;
  readonly #outputs = { stdout: new AttachedOutput(), stderr: new AttachedOutput() };
  readonly #wakers = new Set<() => void>();
  /** Set while the reader has caught up with the log. */
  #idle = false;
  #timer: Timer | undefined;
  /** Whether the runtime's attach stream is open. */
  #attached = false;
  /** When the container was first seen to have ended. */
  #exitSeenAt: number | undefined;

  constructor(input: AttachInput, session: ExecSession) {
    this.#input = input;
    this.#session = session;
  }

  /**
   * Resolves when the container has ended and all that it wrote is sent, or the client has gone.
   */
  async run(url: string | undefined): Promise<void> {
    const { signal } = this.#session;
    const finished = new AbortController();
    if (url) {
      this.#attached = true;
      void this.#attach(url, AbortSignal.any([finished.signal, signal])).finally(() => {
        this.#attached = false;
        this.#wake();
        // The stream usually ends because the container exited.
        this.#input.context.pleg.pollForExit(this.#input.uid);
      });
    }
    try {
      await this.#follow(signal);
    } finally {
      this.#timer?.cancel();
      finished.abort();
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { pods, uid, container } = this.#input;
    const source = {
      path: container.logPath,
      running: () => this.#expectsMore(),
      onChange: (fn: () => void) => {
        this.#wakers.add(fn);
        const unsubscribe = pods.onRuntimeChange(uid, fn);
        return () => {
          this.#wakers.delete(fn);
          unsubscribe();
        };
      },
    };
    for await (const lines of logRecords(source, { follow: true }, signal)) {
      this.#idle = lines === undefined;
      if (lines) await this.#sendLines(lines);
      else this.#flushNewlines();
    }
    this.#idle = false;
    for (const [sink, output] of this.#sinksAndOutputs())
      if (output.endsWithNewline !== false) sink?.write(output.takePendingNewline());
  }

  #sinksAndOutputs(): [Sink | undefined, AttachedOutput][] {
    return [
      [this.#session.stdout, this.#outputs.stdout],
      [this.#session.stderr, this.#outputs.stderr],
    ];
  }

  async #sendLines(lines: Iterable<LogLine>): Promise<void> {
    const parts: Record<"stdout" | "stderr", Buffer[]> = { stdout: [], stderr: [] };
    for (const line of lines)
      parts[line.stream].push(this.#outputs[line.stream].appendLogLine(line));
    for (const stream of ["stdout", "stderr"] as const) {
      const data = Buffer.concat(parts[stream]);
      if (data.length > 0) await this.#session[stream]?.write(data);
    }
  }

  /**
   * Sends each held-back trailing newline that the attach stream has confirmed. Unconfirmed
   * newlines are sent after NEWLINE_DELAY.
   */
  #flushNewlines(): void {
    if (!this.#idle) return;
    let hasUnconfirmedNewline = false;
    for (const [sink, output] of this.#sinksAndOutputs()) {
      if (output.hasPendingNewline && output.endsWithNewline === true)
        sink?.write(output.takePendingNewline());
      else if (output.hasPendingNewline && output.endsWithNewline === undefined)
        hasUnconfirmedNewline = true;
    }
    if (!hasUnconfirmedNewline || this.#timer) return;
    this.#timer = this.#input.context.clock.after(NEWLINE_DELAY, () => {
      this.#timer = undefined;
      if (!this.#idle) return;
      for (const [sink, output] of this.#sinksAndOutputs())
        if (output.endsWithNewline === undefined) sink?.write(output.takePendingNewline());
    });
  }

  #expectsMore(): boolean {
    const { context, uid, container } = this.#input;
    if (context.pleg.get(uid).containers.find((c) => c.id === container.id)?.state === "running")
      return true;
    if (this.#exitSeenAt === undefined) {
      this.#exitSeenAt = context.clock.elapsed();
      context.clock.after(DRAIN_TIME, () => this.#wake());
    }
    return (
      context.clock.elapsed() - this.#exitSeenAt < DRAIN_TIME &&
      (this.#attached || this.#sinksAndOutputs().some(([, output]) => output.isLogBehind))
    );
  }

  #wake(): void {
    for (const fn of this.#wakers) fn();
  }

  /**
   * Forwards input, and records the attach output for comparison with the log. Never rejects,
   * because the container may exit at any time.
   */
  async #attach(url: string, signal: AbortSignal): Promise<void> {
    try {
      const { dialExec } = await import("../../rpc/remotecommand/mod.ts");
      const remote = await dialExec(
        { url, signal },
        { stdin: true, stdout: true, stderr: true, tty: false },
      );
      signal.addEventListener("abort", () => remote.close(), { once: true });
      if (signal.aborted) return remote.close();
      void this.#forwardStdin(remote);
      await Promise.all([
        this.#watch(remote.stdout!, this.#outputs.stdout),
        this.#watch(remote.stderr!, this.#outputs.stderr),
        remote.status,
      ]);
      remote.close();
    } catch (error) {
      if (!signal.aborted)
        this.#input.context.log.info(
          "Attach stream from the container runtime failed",
          { err: error },
          2,
        );
    }
  }

  async #forwardStdin(remote: RemoteCommand): Promise<void> {
    for await (const chunk of this.#session.stdin ?? []) await remote.stdin!.write(chunk);
    remote.stdin!.end();
  }

  async #watch(stream: AsyncIterable<Uint8Array>, output: AttachedOutput): Promise<void> {
    for await (const data of stream) {
      output.recordAttachOutput(data);
      this.#flushNewlines();
      // The log already has this output, or will in a moment.
      this.#wake();
    }
  }
}
