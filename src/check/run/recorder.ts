// Passes the requests of Helm and of plain manifests to a cluster, and records its responses.
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import { ignoreNotFound, type Status } from "../../api/status.ts";
import type { Target } from "../../client/transport.ts";
import { refusalProblems, warningProblem } from "../judge/requests.ts";
import { idOfRef, type ObjectRef } from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";
import { Kinds } from "../plan/kinds.ts";
import type { CheckCluster } from "./cluster.ts";

export type NamedTarget = Target & { name: string };

const RESOURCE_PATH =
  /^\/(?:api\/(v1)|apis\/([^/]+\/[^/]+))(?:\/namespaces\/([^/]+)(?=\/))?\/([^/]+)(?:\/([^/]+))?$/;

/** No object has another name, and no URL could lead to it. */
export const isPathSegment = (name: string): boolean => !/[/%]|^\.\.?$/.test(name);

const isJson = (headers: Headers): boolean =>
  headers.get("content-type")?.includes("json") === true;

export const warningsIn = (headers: Headers): string[] =>
  [...(headers.get("warning") ?? "").matchAll(/299 - ("(?:[^"\\]|\\.)*")/g)].map(
    ([, quoted]) => JSON.parse(quoted!) as string,
  );

export class Recorder {
  /** The objects that were written, by ID. Some may have been deleted since. */
  readonly written = new Map<string, NamedTarget>();
  /** The Secrets that were sent, whose values must not be printed. */
  readonly secrets: KubeObject[] = [];
  /** Runs after a write or a deletion, with the object if it exists. The client waits for it. */
  onWrite: (object: KubeObject) => Promise<void> = async () => {};
  readonly #cluster: CheckCluster;
  #kinds: Kinds;
  #problems: Problem[] = [];

  constructor(cluster: CheckCluster) {
    this.#cluster = cluster;
    this.#kinds = new Kinds(cluster.kinds());
  }

  /** Returns the refusals and the warnings since the last call. */
  takeProblems(): Problem[] {
    return this.#problems.splice(0);
  }

  async get(target: NamedTarget): Promise<KubeObject | undefined> {
    if (![target.name, target.namespace ?? ""].every(isPathSegment)) return undefined;
    return this.#cluster.api.get(target).catch(ignoreNotFound);
  }

  async fetch(request: Request): Promise<Response> {
    const { method, url, headers } = request;
    const path = method !== "GET" && RESOURCE_PATH.exec(new URL(url).pathname);
    // Helm stores its releases in protobuf, and reports their errors itself.
    if (!path || headers.get("accept")?.includes("protobuf")) return this.#cluster.fetch(request);
    const [, core, grouped, namespace, resource = "", nameInPath] = path.map(
      (part) => part && decodeURIComponent(part),
    );
    const groupVersion = core ?? grouped!;
    const body = await request.text();
    const response = await this.#cluster.fetch(new Request(url, { method, headers, body }));
    const reply = await response.text();
    const copy = new Response(reply, response);
    const kind = this.#kindOf(groupVersion, resource);
    if (!kind || (response.ok && !isJson(response.headers))) return copy;
    const { metadata } = nameInPath
      ? { metadata: { name: nameInPath } }
      : (JSON.parse(response.ok ? reply : body) as KubeObject);
    const name = metadata.name ?? metadata.generateName ?? "";
    if (name.startsWith("sh.helm.release.")) return copy;
    const target = { ...parseApiVersion(groupVersion), resource, namespace, name };
    const object = { group: target.group, kind, namespace, name };
    if (kind === "Secret" && body.startsWith("{"))
      this.secrets.push({ apiVersion: "v1", kind, metadata: {}, ...JSON.parse(body) });
    if (method !== "DELETE")
      this.#problems.push(
        ...warningsIn(response.headers).map((text) => warningProblem(object, text)),
      );
    if (response.ok) await this.#recordWrite(object, target);
    else {
      const status = isJson(response.headers) ? JSON.parse(reply) : { message: reply.trim() };
      this.#recordRefusal(method, object, status as Status);
    }
    return copy;
  }

  #kindOf(groupVersion: string, resource: string): string | undefined {
    if (!this.#kinds.ofResource(groupVersion, resource))
      this.#kinds = new Kinds(this.#cluster.kinds());
    return this.#kinds.ofResource(groupVersion, resource)?.kind;
  }

  async #recordWrite(object: ObjectRef, target: NamedTarget): Promise<void> {
    this.written.set(idOfRef(object), target);
    const stored = await this.get(target);
    if (stored) await this.onWrite(stored);
  }

  #recordRefusal(method: string, object: ObjectRef, status: Status): void {
    // Helm expects these, for its hooks and for the CRDs in crds/.
    const isExpected =
      (method === "DELETE" && status.reason === "NotFound") ||
      (object.kind === "CustomResourceDefinition" && status.reason === "AlreadyExists");
    if (!isExpected) this.#problems.push(...refusalProblems({ object, status }));
  }
}
