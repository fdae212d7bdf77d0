import { gatesOf } from "../api/features/gates.ts";
import { FailureLog } from "../platform/failure-log.ts";
import type { Logger } from "../platform/log.ts";
import type { Clock } from "../platform/time/clock.ts";
import { retry } from "../platform/time/wait.ts";
import { type Cri, dial, formatRpcError } from "./cri/client.ts";
import type { KubeletSettings } from "./settings.ts";

/** Milliseconds between attempts to connect to a runtime that is starting. */
const DIAL_PERIOD = 20;
const DIAL_QUIET_PERIOD = 1000;
const DIAL_TIMEOUT = 60_000;

interface Attempts {
  log: Logger;
  clock: Clock;
  signal: AbortSignal;
  onError(text: string): void;
}

type RuntimeVersion = Awaited<ReturnType<Cri["runtime"]["version"]>>;

/** Connects to the runtime, with retries, because it may still be starting. */
export async function connectToRuntime(
  settings: KubeletSettings,
  { log, clock, signal, onError }: Attempts,
): Promise<[Cri, RuntimeVersion]> {
  const endpoint = settings.containerRuntimeEndpoint;
  const streamsLists = gatesOf(settings).enabled("CRIListStreaming");
  const cri = await dial(endpoint, { ...settings, streamsLists });
  const failures = new FailureLog({
    log,
    clock,
    recovery: "Connected to the container runtime",
    quietPeriod: DIAL_QUIET_PERIOD,
  });
  const version = () =>
    cri.runtime.version({ version: "0.1.0" }, { timeout: 2000 }).catch((cause: unknown) => {
      const text = formatRpcError(cause);
      onError(text);
      failures.failed("Failed to connect to the container runtime; will retry", cause);
      throw new Error(`the container runtime at ${endpoint} is not responding: ${text}`, { cause });
    });
  const answer = await retry(version, {
    interval: DIAL_PERIOD,
    timeout: DIAL_TIMEOUT,
    clock,
    isRetriable: () => !signal.aborted,
  });
  failures.succeeded();
  return [cri, answer];
}
