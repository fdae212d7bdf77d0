// Serves /healthz, /readyz and /metrics for the operators that name one address.
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import { logger } from "../../platform/log.ts";
import { METRICS_CONTENT_TYPE } from "../../platform/metrics.ts";
import { processMetrics } from "../../platform/process-metrics.ts";
import { type ControllerMetrics, OperatorMetrics } from "./metrics.ts";
import type { Metric } from "./own-metrics.ts";

export interface OperatorHealth {
  /** The name of its Lease. */
  readonly name: string;
  /** The label of its metrics. */
  readonly controller: string;
  readonly workers: number;
  readonly ownMetrics: readonly Metric[] | undefined;
  /** Why it cannot reconcile, other than that another replica leads. */
  problem(): string | undefined;
  /** Why its webhooks cannot be called, if it has any. */
  readonly webhookProblem: (() => string | undefined) | undefined;
  /** Why it must not replace the running pods. */
  rolloutProblem(): string | undefined;
  /** For how many milliseconds each running reconcile has run. Undefined unless it leads. */
  ages(): number[] | undefined;
}

/** A class can have a field `metrics` for its own use. */
const ownMetricsOf = ({ ownMetrics }: OperatorHealth): Metric[] =>
  Array.isArray(ownMetrics) ? ownMetrics.filter((each) => typeof each?.text === "function") : [];

class HealthServer {
  readonly operators = new Map<OperatorHealth, ControllerMetrics>();
  readonly metrics = new OperatorMetrics();
  readonly listening: Promise<unknown>;
  readonly #server: Server;

  constructor(host: string | undefined, port: number) {
    this.#server = createServer(async ({ url = "" }, response) => {
      const [status, text] = await this.#answer(url.split("?")[0]!);
      response.writeHead(status, { "content-type": METRICS_CONTENT_TYPE }).end(text);
    });
    this.listening = once(this.#server.listen(port, host), "listening");
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #answer(path: string): Promise<[status: number, text: string]> {
    if (path === "/metrics") return [200, await this.#metrics()];
    // A restart does not help against a missing permission, or an API server that is down.
    if (path === "/healthz") return [200, "ok\n"];
    if (path !== "/readyz") return [404, "the paths are /healthz, /readyz and /metrics\n"];
    const operators = [...this.operators.keys()];
    // Only a ready pod gets webhook calls, and whatever else could be checked may depend on them.
    const ofWebhooks = operators.flatMap(({ webhookProblem }) => webhookProblem ?? []);
    const checks = ofWebhooks.length > 0 ? ofWebhooks : operators.map(({ problem }) => problem);
    const problems = [...operators.map(({ rolloutProblem }) => rolloutProblem), ...checks].flatMap(
      (check) => check() ?? [],
    );
    return problems.length > 0 ? [503, `${problems.join("\n")}\n`] : [200, "ok\n"];
  }

  async #metrics(): Promise<string> {
    const operators = [...this.operators.keys()];
    for (const [{ name, ages }, metrics] of this.operators) {
      const leads = operators.some((each) => each.name === name && each.ages());
      this.metrics.leader.set(leads ? 1 : 0, { name });
      metrics.running(ages() ?? []);
    }
    let text = this.metrics.set.text() + processMetrics();
    for (const metric of new Set(operators.flatMap(ownMetricsOf))) {
      try {
        text += await metric.text();
      } catch (error) {
        logger(operators[0]!.name).error("Failed to read a metric", error);
      }
    }
    return text;
  }
}

const servers = new Map<string, HealthServer>();

/** The port stays open until its last operator is disposed. */
export async function serveHealth(
  address: string,
  operator: OperatorHealth,
): Promise<Disposable & { metrics: OperatorMetrics; controllerMetrics: ControllerMetrics }> {
  const [, host, port] = /^\[?([^/]*?)\]?:(\d+)$/.exec(address) ?? [];
  if (!(Number(port) > 0 && Number(port) < 65_536))
    throw new TypeError(
      `operate: healthAddress must be like ":8080" or "127.0.0.1:8080": got ${JSON.stringify(address)}`,
    );
  const server = servers.getOrInsertComputed(
    address,
    () => new HealthServer(host || undefined, Number(port)),
  );
  const controllerMetrics = server.metrics.controller(operator.controller, operator.workers);
  server.operators.set(operator, controllerMetrics);
  const leave = (): void => {
    server.operators.delete(operator);
    if (server.operators.size > 0) return;
    servers.delete(address);
    server.close();
  };
  await server.listening.catch((cause: NodeJS.ErrnoException) => {
    leave();
    throw new Error(`operate: cannot listen on the healthAddress ${address} (${cause.code})`, {
      cause,
    });
  });
  return { metrics: server.metrics, controllerMetrics, [Symbol.dispose]: leave };
}
