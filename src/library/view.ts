import { kindOf } from "../api/kinds/mod.ts";
import { type KubeObject, parseApiVersion } from "../api/object.ts";
import { StatusError } from "../api/status.ts";
import { ApiServer } from "../apiserver/mod.ts";
import type { StoreClient } from "../client/etcd.ts";
import { newKeys, privatePem, publicPem } from "../platform/crypto/certificate.ts";
import { MemoryStore } from "../store/memory.ts";

const viewer = { name: "viewer", groups: ["system:masters", "system:authenticated"] };

const refusal = (method: string): StatusError =>
  new StatusError({
    ...{ kind: "Status", apiVersion: "v1", metadata: {}, status: "Failure", reason: "MethodNotAllowed", code: 405 },
    message: `${method} is not possible: this view of a cluster is read-only`,
  });

interface Definition extends KubeObject {
  spec: { group: string; names: { kind: string; plural: string } };
}

const isDefinition = (o: KubeObject): o is Definition => o.kind === "CustomResourceDefinition";

/** Where the apiserver keeps an object. */
function keyOf({ apiVersion = "", kind = "", metadata }: KubeObject, definitions: readonly Definition[]): string {
  const { group, version } = parseApiVersion(apiVersion);
  const defined = definitions.find(({ spec }) => spec.group === group && spec.names.kind === kind);
  const collection = defined ? `${group}/${defined.spec.names.plural}` : kindOf({ group, version, kind })?.collection;
  if (!collection)
    throw new Error(`${kind} ${metadata.name} of ${apiVersion}: no such kind, nor its CustomResourceDefinition among the objects`);
  return `/registry/${collection}/${metadata.namespace ? `${metadata.namespace}/` : ""}${metadata.name}`;
}

async function fill(store: StoreClient, objects: readonly KubeObject[]): Promise<void> {
  const definitions = objects.filter(isDefinition);
  for (const object of objects) {
    const { resourceVersion: _, ...metadata } = object.metadata;
    const value = Buffer.from(JSON.stringify({ ...object, metadata }));
    await store.txn([], [{ type: "put", key: Buffer.from(keyOf(object, definitions)), value }]);
  }
}

/**
 * Answers requests as the apiserver of a cluster with these objects would, to
 * whoever asks: `kubectl get`, lists, tables, watches, discovery. Nothing can be
 * changed. It needs no sockets and no files, so an edge function can serve it.
 * @param objects as `kubectl get KINDS -A -o json` prints them in `items`
 */
export async function view(objects: readonly KubeObject[]): Promise<(request: Request) => Promise<Response>> {
  const store = new MemoryStore();
  await fill(store.client(), objects);
  const keys = newKeys();
  const api = new ApiServer({
    store: store.client(),
    listen: [],
    tls: { cert: "", key: "", clientCa: "" },
    serviceAccount: {
      issuer: "https://kubernetes.default.svc",
      signingKeyPem: privatePem(keys.privateKey),
      publicKeysPem: [publicPem(keys.publicKey)],
    },
    serviceCidr: "10.96.0.0/16",
    // It keeps no lease of its own among the objects, and an edge function may not ask for its host's name.
    featureGates: { APIServerIdentity: false },
  });
  await api.start();
  return async ({ method, url, headers, signal }) => {
    try {
      if (method !== "GET" && method !== "HEAD") throw refusal(method);
      const { pathname, search } = new URL(url);
      return await api.fetchAs(viewer, `http://apiserver${pathname}${search}`, { method, headers, signal });
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      return Response.json(error.status, { status: error.code });
    }
  };
}
