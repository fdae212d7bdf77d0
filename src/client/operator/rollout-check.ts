// Keeps a new pod unready while it could not do the work of the pods that it would replace.
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { isForbidden, isNotFound } from "../../api/status.ts";
import { isUnstoredStandIn } from "../../migrations/client/stand-ins.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { environmentVariable } from "../../platform/process-info.ts";
import { backoffDelay } from "../../platform/time/backoff.ts";
import { wait } from "../../platform/time/clock.ts";
import { withTimeout } from "../../platform/time/wait.ts";
import type { Client } from "../client.ts";
import { versionsOf } from "../custom-resource.ts";
import { qualifiedResource } from "../failed-requests.ts";
import type { Installation } from "../installation.ts";
import { builtin, type Collection, keyOf } from "../resources.ts";
import { type Caller, kindOfHook, ownConfigsOf } from "./callers.ts";
import { summaryOf } from "./conversion-webhook.ts";
import type { Operator } from "./definition.ts";
import { clusterNameOf, hooksOf, pathOf, WEBHOOKS_ONLY_VARIABLE } from "./layout.ts";
import { roundTrips } from "./protection.ts";
import { HiddenPartError } from "./restore.ts";

const RETRY_PERIOD = 2000;
/** Between the reports of a ready pod about the objects that it cannot convert. */
const reportBackoff = { initial: RETRY_PERIOD, max: 300_000 };
/** Milliseconds after which a page of objects counts as unreadable. */
const LIST_TIMEOUT = 10_000;
const PAGE_SIZE = 200;

interface Result {
  problem: string | undefined;
  /** Whether the problem keeps a new pod unready. */
  holds: boolean;
}

/** Once it has passed, it stays so: a pod that works for some requests is better than none. */
export class RolloutCheck implements Disposable {
  /** Resolves when the check has passed, or is ended. */
  readonly done: Promise<void>;
  readonly #passed = Promise.withResolvers<void>();
  readonly #client: Client;
  readonly #installation: Installation;
  readonly #operator: Operator<KubeObject>;
  readonly #end = new AbortController();
  #problem: string | undefined = "the CRD and the webhook configurations have not been read yet";

  constructor(
    client: Client,
    installation: Installation,
    operator: Operator<KubeObject>,
    stop: AbortSignal,
  ) {
    this.#client = client;
    this.#installation = installation;
    this.#operator = operator;
    this.done = Promise.race([
      this.#run(AbortSignal.any([stop, this.#end.signal])),
      this.#passed.promise,
    ]);
  }

  get problem(): string | undefined {
    return this.#problem;
  }

  [Symbol.dispose](): void {
    this.#end.abort();
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#client.environment;
    const log = logger(this.#client.name);
    const failures = new FailureLog({ log, clock, recovery: "This pod fits the cluster now" });
    let reports = 0;
    while (!signal.aborted) {
      const { problem, holds } = await this.#check().catch(
        (error: Error): Result => ({ problem: error.message, holds: true }),
      );
      if (signal.aborted) return;
      const isHeld = holds && this.#problem !== undefined;
      if (problem)
        failures.failed(isHeld ? "This pod stays unready" : "Not every object converts", problem);
      this.#problem = isHeld ? problem : undefined;
      if (!this.#problem) this.#passed.resolve();
      if (!problem) return failures.succeeded();
      await wait(clock, isHeld ? RETRY_PERIOD : backoffDelay(reportBackoff, reports++), signal);
    }
  }

  async #check(): Promise<Result> {
    const { of } = this.#operator;
    const crd = await this.#read(builtin(kindOfHook.convert), qualifiedResource(of));
    const problem = (crd && this.#versionProblem(crd)) ?? (await this.#webhookProblem());
    if (problem || !crd || versionsOf(of).length < 2) return { problem, holds: true };
    return await this.#checkObjects(crd);
  }

  async #webhookProblem(): Promise<string | undefined> {
    const name = clusterNameOf(this.#installation);
    const paths: (string | undefined)[] = [];
    for (const of of [builtin(kindOfHook.default), builtin(kindOfHook.validate)]) {
      const caller = await this.#read<Caller>(of, name);
      for (const [, { service }] of caller ? ownConfigsOf(caller, this.#installation) : []) {
        paths.push(service!.path);
        if (!this.#webhookAt(service!.path))
          return `the ${of.kind} ${name} calls ${service!.path}, which this image does not serve: deploy the image with its own manifests, and if they lack that configuration, delete it`;
      }
    }
    const protection = pathOf(this.#operator, "protect");
    if (!hooksOf(this.#operator).includes("protect") || paths.includes(protection))
      return undefined;
    return `no configuration calls ${protection}, which refuses the writes that a conversion would damage: deploy the image with its own manifests`;
  }

  /** Manifests grant no access to an object that cannot concern their operator. */
  #read<T extends KubeObject>(of: Collection<T>, name: string): Promise<T | undefined> {
    const namespace = of.namespaced ? this.#installation.namespace : undefined;
    return this.#client.transport.get<T>({ ...of, namespace, name }).catch((error) => {
      if (isNotFound(error) || isForbidden(error)) return undefined;
      throw error;
    });
  }

  #webhookAt(path: string | undefined) {
    return [...this.#installation.webhooks].find((each) => each.path === path);
  }

  #versionProblem(crd: CustomResourceDefinition): string | undefined {
    const { version } = this.#operator.of;
    const { metadata, spec } = crd;
    if (!spec.versions.some(({ name, served }) => name === version && served))
      return `the CRD ${metadata.name} does not serve ${version}, which this image reconciles: deploy the image with its own manifests`;
    const [[, config] = []] = ownConfigsOf(crd, this.#installation);
    if (!config) return undefined;
    const known = this.#webhookAt(config.service!.path)?.versions ?? [version];
    const unknown = spec.versions.map(({ name }) => name).filter((name) => !known.includes(name));
    if (unknown.length === 0) return undefined;
    return `the CRD ${metadata.name} has ${unknown.join(" and ")}, which this image cannot convert: deploy an image that has every version of the CRD. The CRD can lose a version only once its status.storedVersions (now ${crd.status?.storedVersions?.join(", ")}) lacks it`;
  }

  /**
   * Converts the stored objects to each version in use. A repair needs the webhooks, so an object
   * holds a pod back only while another is ready, and only if this one would reconcile.
   */
  async #checkObjects({ spec, status }: CustomResourceDefinition): Promise<Result> {
    const { of } = this.#operator;
    const isServed = (version: string): boolean =>
      spec.versions.some(({ name, served }) => name === version && served);
    const versions = status?.storedVersions?.map((each) => (isServed(each) ? each : of.version));
    const failures = new Map<string, string>();
    let unreadable: string | undefined;
    // A list may need the webhooks too, and is then repeated once this pod serves them.
    for (const version of new Set(versions))
      await this.#addFailures(version, failures).catch((error: Error) => {
        unreadable = error.message;
      });
    const problem = summaryOf(failures);
    if (!problem) return { problem: unreadable, holds: false };
    const { name, namespace } = this.#installation;
    const deployment = await this.#read(builtin("apps/v1/Deployment"), name);
    if (!deployment?.status?.readyReplicas || environmentVariable(WEBHOOKS_ONLY_VARIABLE))
      return { problem, holds: false };
    const remedy = `If a repair fails for lack of webhooks, first run: kubectl -n ${namespace} set env deployment/${name} ${WEBHOOKS_ONLY_VARIABLE}=1`;
    return { problem: `${problem}. ${remedy}`, holds: true };
  }

  async #addFailures(version: string, failures: Map<string, string>): Promise<void> {
    const { of, namespace } = this.#operator;
    const target = { ...of, version, namespace: of.namespaced ? namespace : undefined };
    let next: string | undefined;
    do {
      const page = await withTimeout(
        this.#client.transport.list(target, { limit: PAGE_SIZE, continue: next }),
        LIST_TIMEOUT,
        () => new Error("a list of the stored objects has timed out"),
        this.#client.environment.clock,
      );
      for (const item of page.items) {
        if (isUnstoredStandIn(item)) continue;
        const failure = await this.#failureOf({ ...item, apiVersion: `${of.group}/${version}` });
        if (failure) failures.set(keyOf(item), failure);
      }
      next = page.metadata.continue;
    } while (next);
  }

  async #failureOf(object: KubeObject): Promise<string | undefined> {
    const { of } = this.#operator;
    const asWrite = roundTrips(of, object);
    if (!(asWrite instanceof Error)) return undefined;
    // An earlier operator has stored an edit beside its annotation. While it runs, it merges the two
    // in a write that needs a conversion.
    const { name = "", namespace } = object.metadata;
    for (const { name: version, served } of versionsOf(of))
      if (served && asWrite.cause instanceof HiddenPartError)
        await this.#client.transport
          .patch({ ...of, version, name, namespace }, "merge", {})
          .catch(() => undefined);
    const asRead = roundTrips(of, object, false);
    return asRead instanceof Error ? asRead.message : undefined;
  }
}
