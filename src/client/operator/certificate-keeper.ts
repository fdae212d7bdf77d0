// Renews the certificate of an operator's webhooks, and keeps their CA bundles current. Every
// replica does this, and a conflict decides between them.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { Secret } from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import { logger } from "../../platform/log.ts";
import type { Client } from "../client.ts";
import { qualifiedResource } from "../failed-requests.ts";
import { type Informer, InformerFactory } from "../informer.ts";
import { builtin, type Collection, secrets } from "../resources.ts";
import { isStaleWrite, type Outcome, WorkQueue } from "../workqueue.ts";
import { type Caller, kindOfHook, ownConfigsOf } from "./callers.ts";
import {
  bundleWith,
  credentialsIn,
  credentialToServe,
  needsRenewal,
  renewedFiles,
} from "./certificates.ts";
import type { Operator } from "./definition.ts";
import { clusterNameOf, hooksOf, type Identity, serviceNameOf } from "./layout.ts";

/** Milliseconds between checks of the certificate's age, or of the mounted files. */
const CHECK_PERIOD = 60_000;
const FIELD_MANAGER = "webhook-ca-bundles";

const encoded = (text: string): string => Buffer.from(text).toString("base64");
const decoded = (base64 = ""): string => Buffer.from(base64, "base64").toString();

interface Certificate {
  readonly pair: KeyPair;
  /** What to serve until the bundles are current. */
  readonly trusted: KeyPair;
  /** The CAs that the bundles must have, in PEM. */
  readonly cas: string;
}

export interface KeeperOptions extends Identity {
  /** Where a certificate is mounted. Without it, the replicas make their own. */
  readonly directory?: string | undefined;
  serve(pair: KeyPair): Promise<void>;
}

export class CertificateKeeper implements AsyncDisposable {
  readonly #client: Client;
  readonly #options: KeeperOptions;
  readonly #informers: InformerFactory;
  readonly #queue: WorkQueue;
  readonly #secret: Informer<Secret> | undefined;
  readonly #callers = new Map<Informer<Caller>, Collection>();
  /** Since when each bundle has had its content. */
  readonly #bundles = new Map<string, { text: string; since: number }>();
  /** The files of the Secret as last seen, or the replica's own while it is missing. */
  #files: Record<string, string> = {};
  #isSecretMissing = false;
  #isServing = false;
  #isSettled = false;
  #problem: string | undefined = "the webhooks have no certificate yet";

  constructor(client: Client, options: KeeperOptions) {
    const { clock } = client.environment;
    const log = logger(client.name);
    this.#client = client;
    this.#options = options;
    this.#informers = new InformerFactory(client.transport, { clock, log });
    const isIdle = (): boolean => this.#isSettled;
    this.#queue = new WorkQueue("certificate", () => this.#sync(), {
      clock,
      log,
      isIdle,
      activity: "Upkeep of the webhooks' certificate",
    });
    if (!options.directory)
      this.#secret = this.#watch(secrets, serviceNameOf(options), options.namespace);
    this.#informers.start();
    this.#queue.start();
  }

  /** Why the API server cannot call this replica. A later failure leaves its webhooks working. */
  get problem(): string | undefined {
    return this.#problem && (this.#informers.trouble ?? this.#problem);
  }

  /** Keeps the bundles of this operator's webhooks too. */
  add(operator: Operator<KubeObject>): void {
    for (const hook of hooksOf(operator)) {
      const of: Collection = builtin(kindOfHook[hook]);
      const name =
        hook === "convert" ? qualifiedResource(operator.of) : clusterNameOf(this.#options);
      this.#callers.set(this.#watch<Caller>(of, name), of);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#informers.stop(), this.#queue.stop()]);
  }

  #watch<T extends KubeObject>(of: Collection<T>, name: string, namespace?: string): Informer<T> {
    const informer = this.#informers.for(of, { namespace, fieldSelector: `metadata.name=${name}` });
    const wake = (): void => this.#queue.add(serviceNameOf(this.#options));
    informer.on({ add: wake, update: wake, delete: wake });
    void informer.synced.then(wake);
    return informer;
  }

  async #sync(): Promise<Outcome> {
    if (this.#secret?.hasSynced === false) return;
    try {
      const { directory, serve } = this.#options;
      const { pair, trusted, cas } = await (directory ? this.#mounted(directory) : this.#own());
      if (!this.#isServing) await serve(trusted);
      this.#isServing = true;
      for (const [informer, of] of this.#callers)
        for (const caller of informer.lister.list()) await this.#inject(of, caller, cas);
      if (![...this.#callers.keys()].every(({ hasSynced }) => hasSynced)) return;
      await serve(pair);
      this.#problem = undefined;
      this.#isSettled = true;
    } catch (error) {
      this.#isSettled = false;
      if (this.#problem && !isStaleWrite(error)) this.#problem = (error as Error).message;
      // The queue's own backoff grows to many minutes.
      this.#queue.addAfter(serviceNameOf(this.#options), CHECK_PERIOD);
      throw error;
    }
    return { requeueAfter: CHECK_PERIOD };
  }

  async #mounted(directory: string): Promise<Certificate> {
    const read = (name: string): Promise<string> => readFile(join(directory, name), "utf8");
    const pair = { cert: await read("tls.crt"), key: await read("tls.key") };
    // Without a CA in the Secret, whoever issued the certificate sets the bundles.
    const ca = await read("ca.crt").catch((error: NodeJS.ErrnoException) => {
      if (error.code === "ENOENT") return "";
      throw error;
    });
    return { pair, trusted: pair, cas: ca };
  }

  async #own(): Promise<Certificate> {
    const { namespace } = this.#options;
    const name = serviceNameOf(this.#options);
    const host = `${name}.${namespace}.svc`;
    const now = this.#client.clock.now();
    const [secret] = this.#secret!.lister.list();
    const log = logger(this.#client.name);
    // Permission to create a Secret would let the operator get any ServiceAccount's token.
    if (!secret && !this.#isSecretMissing)
      log.warn(
        `The Secret ${namespace}/${name} is missing, so each replica keeps a certificate in memory; apply the manifests again`,
      );
    this.#isSecretMissing = !secret;
    if (secret)
      this.#files = Object.fromEntries(
        Object.entries(secret.data ?? {}).map(([file, data]) => [file, decoded(data)]),
      );
    let credentials = credentialsIn(this.#files, host, now);
    if (needsRenewal(credentials, now)) {
      const renewed = Object.entries(renewedFiles(credentials, host, now));
      const data = renewed.map(([file, text]) => [file, text ? encoded(text) : null]);
      if (secret)
        await this.#client.transport.patch({ ...secrets, namespace, name }, "merge", {
          metadata: { resourceVersion: secret.metadata.resourceVersion },
          data: Object.fromEntries(data),
        });
      log.info("Issued a certificate for the webhooks", { host });
      this.#files = Object.fromEntries(
        renewed.flatMap(([file, text]) => (text ? [[file, text]] : [])),
      );
      credentials = credentialsIn(this.#files, host, now);
    }
    return {
      pair: credentialToServe(credentials, now),
      trusted: credentials.at(-1)!,
      cas: credentials.map(({ ca }) => ca).join(""),
    };
  }

  async #inject(of: Collection, caller: Caller, cas: string): Promise<void> {
    const changes = ownConfigsOf(caller, this.#options).flatMap(([path, config]) => {
      const current = decoded(config.caBundle);
      const age = this.#ageOf(caller.metadata.uid + path, current);
      // Without the Secret, the other CAs may be those of running replicas.
      const wanted = bundleWith(cas, current, this.#isSecretMissing ? 0 : age);
      return wanted === current
        ? []
        : [{ op: "add", path: `${path}/caBundle`, value: encoded(wanted) }];
    });
    const patched = changes.length > 0 ? await this.#patch(of, caller, changes) : caller;
    // Server-side apply could not remove a webhook in which another manager has a field.
    const { managedFields = [] } = patched.metadata;
    const others = managedFields.filter(({ manager }) => manager !== FIELD_MANAGER);
    if (others.length > 0 && others.length < managedFields.length)
      await this.#patch(of, patched, [
        { op: "add", path: "/metadata/managedFields", value: others },
      ]);
  }

  #ageOf(key: string, text: string): number {
    const now = this.#client.environment.clock.elapsed();
    if (this.#bundles.get(key)?.text !== text) this.#bundles.set(key, { text, since: now });
    return now - this.#bundles.get(key)!.since;
  }

  #patch(of: Collection, { metadata }: Caller, changes: object[]): Promise<Caller> {
    const unchanged = {
      op: "add",
      path: "/metadata/resourceVersion",
      value: metadata.resourceVersion,
    };
    return this.#client.transport.patch<Caller>(
      { ...of, name: metadata.name! },
      "json",
      [unchanged, ...changes],
      { fieldManager: FIELD_MANAGER },
    );
  }
}
