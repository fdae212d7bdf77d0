// Keeps a new pod unready while it could not do the work of the pods that it would replace.
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { isForbidden, isNotFound } from "../../api/status.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { wait } from "../../platform/time/clock.ts";
import type { Client } from "../client.ts";
import { versionsOf } from "../custom-resource.ts";
import { qualifiedResource } from "../failed-requests.ts";
import type { Installation } from "../installation.ts";
import { builtin, type Collection } from "../resources.ts";
import { type Caller, kindOfHook, ownConfigsOf } from "./callers.ts";
import { convertedTo } from "./conversion.ts";
import type { Operator } from "./definition.ts";
import { clusterNameOf, hooksOf, pathOf, standInOf } from "./layout.ts";

const RETRY_PERIOD = 2000;
/** Milliseconds after which a page of objects counts as unreadable. */
const LIST_TIMEOUT = 10_000;
const PAGE_SIZE = 200;

/** Once it has passed, it stays so: a pod that works for some requests is better than none. */
export class RolloutCheck implements Disposable {
  /** Resolves when the check has passed, or is ended. */
  readonly done: Promise<void>;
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
    this.done = this.#run(AbortSignal.any([stop, this.#end.signal]));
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
    while (!signal.aborted) {
      this.#problem = await this.#check().catch((error: Error) => error.message);
      if (signal.aborted) return;
      if (!this.#problem) return failures.succeeded();
      failures.failed("This pod stays unready", this.#problem);
      await wait(clock, RETRY_PERIOD, signal);
    }
  }

  async #check(): Promise<string | undefined> {
    const crd = await this.#read(builtin(kindOfHook.convert), qualifiedResource(this.#operator.of));
    return (
      (crd && this.#versionProblem(crd)) ??
      (await this.#webhookProblem()) ??
      (crd && (await this.#conversionProblem(crd)))
    );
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
   * Converts the stored objects. Repairing one needs the webhooks, so this holds a pod back only
   * while another is ready. Reading them may need the webhooks too, and is then left out.
   */
  async #conversionProblem(crd: CustomResourceDefinition): Promise<string | undefined> {
    const { of, namespace } = this.#operator;
    const stored = (crd.status?.storedVersions ?? []).filter((version) => version !== of.version);
    if (stored.length === 0 || versionsOf(of).length < 2) return undefined;
    const deployment = await this.#read(builtin("apps/v1/Deployment"), this.#installation.name);
    if (!deployment?.status?.readyReplicas) return undefined;
    for (const version of stored) {
      const target = { ...of, version, namespace: of.namespaced ? namespace : undefined };
      let next: string | undefined;
      do {
        const page = await this.#unlessUnreadable(
          this.#client.transport.list(target, { limit: PAGE_SIZE, continue: next }),
        );
        for (const item of page?.items ?? []) {
          const object = { ...item, apiVersion: `${of.group}/${version}` };
          // Its original is in another of these lists.
          if (!standInOf(object)) convertedTo(of, object, `${of.group}/${of.version}`);
        }
        next = page?.metadata.continue;
      } while (next);
    }
  }

  async #unlessUnreadable<T>(request: Promise<T>): Promise<T | undefined> {
    const done = new AbortController();
    const late = wait(this.#client.environment.clock, LIST_TIMEOUT, done.signal);
    const result = await Promise.race([request.catch(() => undefined), late.then(() => undefined)]);
    done.abort();
    return result;
  }
}
