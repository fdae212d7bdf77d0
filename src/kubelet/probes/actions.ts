// The probe handlers: exec, httpGet, tcpSocket and grpc.

import { connect } from "node:net";
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { joinHostPort } from "../../api/rules/ip.ts";
import { errorMessage } from "../../platform/errors.ts";
import { lookup } from "../../platform/runtime/lookup.ts";
import { type Clock, MAX_TIMER_DELAY, withDeadline } from "../../platform/time/clock.ts";
import { expand } from "../../pod/expand.ts";
import { findPort, probePortError } from "../../pod/ports.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { type Cri, formatRpcError } from "../cri/client.ts";
import { HttpBodyReadError, HttpRequestError, httpGet, isConnectionRefused } from "./http-get.ts";
import type { ProbeOutcome } from "./outcome.ts";

/** Resolves a port number or the name of a container port. Throws if it is invalid. */
export function resolvePort(port: number | string, container: coreV1.Container): number {
  const found = findPort(port, container);
  if (found === undefined)
    throw new Error(`couldn't find port: ${JSON.stringify(port)} in container ${container.name}`);
  return found;
}

const MAX_OUTPUT = 10_240;
/**
 * Extra milliseconds for the runtime to report an exec timeout. Upstream waits two minutes, which
 * containerd uses up while a child of the command hangs (containerd/containerd#7802).
 */
const EXEC_GRACE = 10_000;
/** Attempts for a probe that errors (upstream's maxProbeRetries). */
const TRIES = 3;

async function http(
  action: coreV1.HTTPGetAction,
  { container, podIP, gates, clock }: ProbeTarget,
  timeout: number,
): Promise<ProbeOutcome> {
  const target = {
    action,
    version: gates.version,
    host: action.host || podIP,
    port: resolvePort(action.port, container),
    purpose: "probe" as const,
  };
  try {
    // Without the gate, a probe that asks for HTTP/2 uses HTTP/1.1.
    const h2c = gates.enabled("H2CContainerProbe") && action.protocol === "HTTP2";
    const { status, body } = await withDeadline(clock, timeout, (signal) =>
      httpGet({ ...target, h2c, signal }),
    );
    if (status < 200 || status >= 400)
      return { ok: false, output: `HTTP probe failed with statuscode: ${status}` };
    if (status >= 300)
      return {
        ok: true,
        warning: true,
        output: `Probe terminated redirects, Response body: ${body}`,
      };
    return { ok: true, output: body };
  } catch (error) {
    if (error instanceof HttpBodyReadError)
      return { ok: false, output: error.message, errored: "failure" };
    if (!(error instanceof HttpRequestError)) throw error;
    return { ok: false, output: error.message, ...(error.refused ? { refused: true } : {}) };
  }
}

function tcp(host: string, port: number, timeout: number, clock: Clock): Promise<ProbeOutcome> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, lookup });
    const end = (outcome: ProbeOutcome) => {
      timer.cancel();
      socket.destroy();
      resolve(outcome);
    };
    const at = joinHostPort(host, port);
    const timer = clock.after(timeout, () =>
      end({ ok: false, output: `dial tcp ${at}: i/o timeout` }),
    );
    socket.once("connect", () => end({ ok: true, output: "" }));
    socket.once("error", (error) =>
      end({
        ok: false,
        output: `dial tcp ${at}: ${isConnectionRefused(error) ? "connect: connection refused" : error.message}`,
        refused: isConnectionRefused(error),
      }),
    );
  });
}

/**
 * Expands $(NAME) from the literal values in `env` (upstream's ExpandContainerCommandOnlyStatic).
 * A variable with `valueFrom` is empty.
 */
function expandCommand({ command = [] }: coreV1.ExecAction, { env }: coreV1.Container): string[] {
  const values = new Map(env?.map(({ name, value }) => [name, value ?? ""]));
  return command.map((word) => expand(word, (name) => values.get(name)));
}

async function exec(
  cri: Cri,
  containerId: string,
  command: string[],
  timeout: number,
): Promise<ProbeOutcome> {
  try {
    const response = await cri.runtime.execSync(
      { containerId, cmd: command, timeout: BigInt(Math.ceil(timeout / 1000)) },
      { timeout: Math.min(timeout + EXEC_GRACE, MAX_TIMER_DELAY) },
    );
    const output = Buffer.concat([response.stdout, response.stderr])
      .subarray(0, MAX_OUTPUT)
      .toString("utf8");
    return { ok: response.exitCode === 0, output };
  } catch (error) {
    if (error instanceof RpcError && error.code === Code.DeadlineExceeded)
      return {
        ok: false,
        output: `command timed out: ${JSON.stringify(command.join(" "))} timed out after ${timeout / 1000}s`,
      };
    return { ok: false, output: formatRpcError(error), errored: "unknown" };
  }
}

export interface ProbeTarget {
  cri: Cri;
  container: coreV1.Container;
  containerId: string;
  podIP: string;
  gates: FeatureGates;
  clock: Clock;
}

async function runOnce(probe: coreV1.Probe, target: ProbeTarget): Promise<ProbeOutcome> {
  const timeout = Math.min(probe.timeoutSeconds || 1, Math.floor(MAX_TIMER_DELAY / 1000)) * 1000;
  const portError = probePortError(probe, target.container, target.gates);
  if (portError) return { ok: false, output: portError, errored: "unknown" };
  try {
    if (probe.exec) {
      const command = expandCommand(probe.exec, target.container);
      return await exec(target.cri, target.containerId, command, timeout);
    }
    if (probe.httpGet) return await http(probe.httpGet, target, timeout);
    if (probe.tcpSocket)
      return await tcp(
        probe.tcpSocket.host || target.podIP,
        resolvePort(probe.tcpSocket.port, target.container),
        timeout,
        target.clock,
      );
    if (probe.grpc) {
      const { grpcHealth } = await import("./grpc-health.ts");
      return await grpcHealth(target.podIP, probe.grpc, timeout, target.clock);
    }
    return {
      ok: false,
      output: `missing probe handler for ${target.container.name}`,
      errored: "unknown",
    };
  } catch (error) {
    return {
      ok: false,
      output: errorMessage(error),
      errored: "unknown",
    };
  }
}

/** Runs a probe, retrying on errors. Errors are returned in the outcome, never thrown. */
export async function runProbe(probe: coreV1.Probe, target: ProbeTarget): Promise<ProbeOutcome> {
  for (let i = 1; ; i++) {
    const outcome = await runOnce(probe, target);
    if (!outcome.errored || i === TRIES) return outcome;
  }
}
