// A small controller-runtime: health, webhooks, leader election, and a controller while it leads.
// Its parts load on demand, because most pages that import the client run no operator.
import type { KubeObject } from "../../api/object.ts";
import { logger } from "../../platform/log.ts";
import { environmentVariable } from "../../platform/process-info.ts";
import { unlessAborted } from "../../platform/time/wait.ts";
import { checkSignal } from "../check-arguments.ts";
import { type Client, checkClient } from "../client.ts";
import { qualifiedResource } from "../failed-requests.ts";
import { checkOperator, finalizerOf, type Operator } from "./definition.ts";
import type { OperatorHealth } from "./health.ts";
import { HEALTH_ADDRESS, isInWritePath, WEBHOOKS_ONLY_VARIABLE } from "./layout.ts";
import type { OperatorMetrics } from "./metrics.ts";
import { addWebhooks, installationOf } from "./webhooks.ts";

/**
 * Runs an operator until the signal aborts, the client is disposed, or the client's `Cluster` stops.
 * Only the leader reconciles. The Lease has the client's name and namespace, and operators for
 * different kinds share it. On a `Cluster`, their timers follow its clock.
 *
 * ```ts
 * const configMaps = builtin("v1/ConfigMap");
 * void operate(client, {
 *   of: builtin("v1/Namespace"),
 *   owns: [configMaps],
 *   async reconcile(namespace, { client }) {
 *     const { name } = namespace.metadata;
 *     await client.apply(configMaps, { metadata: { name: "team", namespace: name }, data: { name } }, { owner: namespace });
 *   },
 * });
 * await cluster.waitFor("v1/ConfigMap", "team", () => true, { namespace: "default" });
 * ```
 * @throws Error if leadership is lost. The process should then exit and be restarted.
 */
export async function operate<T extends KubeObject>(
  connection: Client,
  operator: Operator<T>,
  signal: AbortSignal = new AbortController().signal,
): Promise<void> {
  checkClient("operate", connection);
  checkOperator(operator);
  checkSignal("operate", signal);
  const { environment } = connection;
  const stop = AbortSignal.any([signal, environment.signal]);
  if (stop.aborted) return;
  const installation = installationOf(connection);
  // The manifests allow a Lease only in their namespace, whatever the program has named.
  const client = connection.inNamespace(installation?.namespace ?? connection.namespace);
  const isInPod = installation?.isInProcess === false;
  const { of, lease, workers = 1, healthAddress = isInPod ? HEALTH_ADDRESS : undefined } = operator;
  // Operators that share a client need different labels in their metrics.
  const name = healthAddress ? `${client.name}/${of.resource}` : client.name;

  let metrics: OperatorMetrics | undefined;
  using webhooks = addWebhooks(
    client,
    installation,
    operator,
    (path, answer) => metrics?.measure(path, answer) ?? answer(),
  );
  await using server =
    webhooks && isInPod
      ? (await import("./webhook-server.ts")).serveWebhooks(client, installation, operator)
      : undefined;

  const [{ Controller }, { electionProblem, runWhileLeading }] = await Promise.all([
    import("./controller.ts"),
    import("./shared-election.ts"),
  ]);
  using rollout =
    installation && healthAddress !== undefined
      ? new (await import("./rollout-check.ts")).RolloutCheck(client, installation, operator, stop)
      : undefined;
  let controller: InstanceType<typeof Controller<T>> | undefined;
  const health: OperatorHealth = {
    name: client.name,
    controller: name,
    workers,
    ownMetrics: operator.metrics,
    problem: () => (controller ? controller.problem : electionProblem(client)),
    webhookProblem: isInWritePath(operator) ? server?.problem : undefined,
    rolloutProblem: () => rollout?.problem,
    ages: () => controller?.ages,
  };
  using served =
    healthAddress === undefined
      ? undefined
      : await (await import("./health.ts")).serveHealth(healthAddress, health);
  metrics = served?.metrics;
  // A pod that is held back must not take the Lease from those that work.
  if (rollout) await unlessAborted(rollout.done, stop).catch(() => undefined);
  if (isInPod && environmentVariable(WEBHOOKS_ONLY_VARIABLE)) {
    logger(client.name).warn(`Not reconciling, because ${WEBHOOKS_ONLY_VARIABLE} is set`);
    await unlessAborted(new Promise(() => {}), stop).catch(() => undefined);
  }
  if (stop.aborted) return;

  await environment.track(
    runWhileLeading(client, subjectOf(operator), lease, stop, async (leading) => {
      const options = { name, leading, installation, metrics: served?.controllerMetrics };
      controller = new Controller(client, operator, options);
      await controller.run(stop);
    }),
  );
  if (!stop.aborted) throw new Error(`${client.name} lost the leader election`);
}

/** Two operators with the same subject are replicas of each other. */
function subjectOf(operator: Operator<KubeObject>): string {
  const { of, namespace = "all namespaces" } = operator;
  const finalizer = finalizerOf(operator);
  const selected = [qualifiedResource(of), of.labelSelector, of.fieldSelector]
    .filter(Boolean)
    .join(" ");
  return `${selected} in ${namespace}${finalizer ? ` with ${finalizer}` : ""}`;
}
