// One of the two clusters: kubun's API server, and a controller manager in a process of its own.
import { dirname, join } from "node:path";
import type { KubeObject } from "../../../../src/api/object.ts";
import { OffsetClock } from "../../../../src/client/offset-clock.ts";
import { builtin } from "../../../../src/client/resources.ts";
import type { ApiTransport } from "../../../../src/client/transport.ts";
import { openExternalAccess } from "../../../../src/library/access.ts";
import { type ControlPlane, startControlPlane } from "../../../../src/library/control-plane.ts";
import { specOf } from "../../../../src/library/spec.ts";
import { MemoryStore } from "../../../../src/store/memory.ts";
import { freePort } from "../../../../src/testing/ports.ts";
import { until } from "../../../../src/testing/until.ts";
import type { Kind } from "../scenario.ts";

/** What one script has in one cluster. */
export class Scope {
  /** By UID. */
  readonly objects = new Map<string, KubeObject>();
  /** Counts the changes of the objects. A repeated Event is none. */
  changes = 0;
}

export class Side implements AsyncDisposable {
  readonly #resources = new AsyncDisposableStack();
  readonly #scopes = new Map<string, Scope>();
  readonly #command: readonly string[];
  #kubeconfig = "";
  #manager: Bun.Subprocess | undefined;
  plane!: ControlPlane;
  /** Injected faults do not apply to it. */
  api!: ApiTransport;

  /** @param command starts the controller manager */
  constructor(command: readonly string[]) {
    this.#command = command;
  }

  async start(kubernetesVersion: string, kinds: readonly Kind[]): Promise<void> {
    const spec = specOf({
      kubernetesVersion,
      apiServerArgs: ["disable-admission-plugins=ServiceAccount,TaintNodesByCondition"],
      // Without "*", this list enables no controller.
      controllerManagerArgs: ["controllers=-ttl-controller"],
      schedulerConfig: { profiles: [{ schedulerName: "unused" }] },
    });
    this.plane = await startControlPlane(spec, new OffsetClock(), new MemoryStore());
    this.#resources.defer(() => this.plane.stop());
    const access = await openExternalAccess(this.plane);
    this.#resources.defer(() => access.close());
    this.#kubeconfig = access.path;
    this.api = this.plane.transport("test", "system:masters");
    const end = new AbortController();
    this.#resources.defer(() => end.abort());
    for (const kind of [...kinds, "v1/Event" as const]) void this.#watch(kind, end.signal);
    this.#resources.defer(() => this.stopManager());
  }

  /** The objects in this namespace, and those with its name as the prefix of theirs. */
  scope(name: string): Scope {
    const scope = this.#scopes.get(name) ?? new Scope();
    this.#scopes.set(name, scope);
    return scope;
  }

  /** Resolves when the process serves. Its controllers may still be starting. */
  async startManager(): Promise<void> {
    const log = join(dirname(this.#kubeconfig), "manager.log");
    const port = freePort();
    const flags = [
      `--kubeconfig=${this.#kubeconfig}`,
      "--bind-address=127.0.0.1",
      `--secure-port=${port}`,
    ];
    const manager = Bun.spawn([...this.#command, ...flags], {
      stdout: "ignore",
      stderr: Bun.file(log),
    });
    this.#manager = manager;
    await until("the controller manager", async () => {
      if (manager.exitCode !== null)
        throw new Error(`${this.#command[0]} exited:\n${await Bun.file(log).text()}`);
      const response = await fetch(`https://127.0.0.1:${port}/healthz`, {
        tls: { rejectUnauthorized: false },
      }).catch(() => undefined);
      return response?.ok;
    });
  }

  async stopManager(): Promise<void> {
    this.#manager?.kill("SIGKILL");
    await this.#manager?.exited;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  async #watch(kind: Kind, signal: AbortSignal): Promise<void> {
    const collection = builtin(kind);
    for await (const { type, object } of this.api.watch(collection, {}, signal)) {
      const scope = this.#scopeOf(object);
      if (!scope || type === "BOOKMARK") continue;
      if (type === "DELETED") scope.objects.delete(object.metadata.uid!);
      else scope.objects.set(object.metadata.uid!, { ...object, kind: collection.kind });
      if (kind !== "v1/Event" || type === "ADDED") scope.changes++;
    }
  }

  #scopeOf(object: KubeObject): Scope | undefined {
    const { namespace = "", name = "" } = object.metadata;
    // A VolumeAttachment's name is a hash, and a bootstrap token's is prescribed.
    const { spec } = object as { spec?: { nodeName?: string } };
    const named = [namespace, name, spec?.nodeName, object.metadata.labels?.scope];
    const prefixes = named.map((text) => /^script\d+/.exec(text ?? "")?.[0]);
    return this.#scopes.get(prefixes.find(Boolean) ?? "");
  }
}
