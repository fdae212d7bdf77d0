// Serves and caches the version, discovery, OpenAPI and service account key documents.

import {
  type Format,
  mediaTypes,
  type NegotiatedMedia,
  negotiate,
  parseAccept,
  type Transform,
} from "../../api/codec/media.ts";
import { Discovery } from "../../api/discovery/discovery.ts";
import { type GroupDiscovery, mergeDiscovery } from "../../api/discovery/peer-discovery.ts";
import {
  needsOpenApiConversion,
  type Priority,
  type RemoteVersion,
} from "../../api/discovery/remote-discovery.ts";
import { allFormats, type Kind } from "../../api/kinds/model/kind.ts";
import type { GroupVersionKind } from "../../api/object.ts";
import { v2ContentTypes, v2MediaTypes } from "../../api/openapi/media.ts";
import type { Document, OpenApi } from "../../api/openapi/mod.ts";
import { notAcceptable } from "../../api/status.ts";
import { type KubernetesVersion, versionInfo } from "../../api/version.ts";
import { Buffer } from "../../platform/buffer.ts";
import { publicKeyId } from "../../platform/crypto/jwt.ts";
import { createPublicKey } from "../../platform/crypto/x509/keys.ts";
import { createHash } from "../../platform/hash.ts";
import type { Signer, SignerKey } from "../model/signer.ts";
import { encoderOf, wantsPretty, withTrailingNewline } from "./encode.ts";
import type { Incoming } from "./incoming.ts";
import { Reply } from "./reply.ts";

const aggregated: Transform[] = ["v2", "v2beta1"].map((v) => ({
  group: "apidiscovery.k8s.io",
  version: v,
  kind: "APIGroupDiscoveryList",
}));

/** The formats that a 406 lists. As upstream's by default, it omits CBOR. */
const listedFormats: Format[] = ["json", "yaml", "protobuf"];

/** Seconds for which verifiers may cache keys from files. */
const KEYS_MAX_AGE = 3600;

export interface DiscoveryDocumentsOptions {
  version: KubernetesVersion;
  /** Returns all kinds that this server currently serves. */
  resources(): Iterable<Kind>;
  /** The group versions of aggregated API servers. */
  remote?(): Iterable<RemoteVersion>;
  /** The priorities of local APIServices, by name. */
  localPriorities?(): ReadonlyMap<string, Priority>;
  /** The groups that peer API servers serve. */
  peers?(): readonly GroupDiscovery[];
  /** Returns the "host:port" that clients use to reach this server. */
  serverAddress(): string;
  issuer: string;
  /** Where verifiers get the keys, if not from this server. */
  jwksUri?: string;
  publicKeysPem: readonly string[];
  signer?: Signer | undefined;
}

export interface DocumentRequest {
  readonly incoming: Incoming;
  readonly query: URLSearchParams;
}

export class DiscoveryDocuments {
  readonly #options: DiscoveryDocumentsOptions;
  #discovery: Discovery | undefined;
  #api: Promise<OpenApi> | undefined;
  readonly #cache = new Map<string, { body: Uint8Array; etag: string }>();

  constructor(options: DiscoveryDocumentsOptions) {
    this.#options = options;
  }

  /** Invalidates the documents that depend on the set of resources. */
  invalidate(): void {
    this.#discovery = undefined;
    this.#api = undefined;
    this.#cache.clear();
  }

  /** Invalidates the documents that depend on the resources of peers. */
  invalidatePeerDiscovery(): void {
    this.#cache.clear();
  }

  get discovery(): Discovery {
    this.#discovery ??= new Discovery(
      this.#options.resources(),
      this.#options.remote?.() ?? [],
      this.#options.version,
      this.#options.localPriorities?.(),
    );
    return this.#discovery;
  }

  /** The resource of a local or aggregated kind, or undefined if the kind is not served. */
  collectionOf({
    group,
    version,
    kind,
  }: GroupVersionKind): { resource: string; namespaced: boolean } | undefined {
    const matchesKind = (r: { name: string; kind: string }) =>
      r.kind === kind && !r.name.includes("/");
    const remote = [...(this.#options.remote?.() ?? [])].find(
      (served) => served.group === group && served.version === version,
    );
    const found = (
      remote?.resources ?? this.discovery.resources({ group, version })?.resources
    )?.find(matchesKind);
    return found && { resource: found.name, namespaced: found.namespaced };
  }

  /** Loads the OpenAPI code on first use. */
  #openapi(): Promise<OpenApi> {
    this.#api ??= import("../../api/openapi/mod.ts").then(
      (m) =>
        new m.OpenApi(this.#options.resources(), this.#options.version, this.#options.remote?.()),
    );
    return this.#api;
  }

  /** /openapi/v2, which older clients request in protobuf. */
  async openapiV2(incoming: Incoming): Promise<Reply> {
    const wanted = parseAccept(incoming.header("accept") ?? "*/*").map((m) => m.type);
    const type =
      v2MediaTypes.find((t) =>
        wanted.some((w) => w === t || w === "*/*" || w === "application/*"),
      ) ?? v2MediaTypes[0];
    return this.#openapiReply(
      await (await this.#openapi()).v2(type),
      v2ContentTypes[type],
      incoming,
    );
  }

  /** Serves the /openapi/v3 index and the document of each group version. */
  async openapiV3(
    path: string,
    query: URLSearchParams,
    incoming: Incoming,
  ): Promise<Reply | undefined> {
    const openapi = await this.#openapi();
    const document =
      path === "" ? this.#withRemote(await openapi.v3Index()) : await openapi.v3(path);
    if (!document) return undefined;
    const hash = query.get("hash");
    if (hash && hash !== document.hash)
      return new Reply(301, { location: `/openapi/v3/${path}?hash=${document.hash}` });
    const reply = this.#openapiReply(document, "application/json", incoming);
    // A URL with a hash is immutable.
    if (hash) reply.headerFields["cache-control"] = "public, immutable";
    return reply;
  }

  /** Adds the documents of aggregated API servers to the OpenAPI v3 index. */
  #withRemote(index: Document): Document {
    const remoteVersions = [...(this.#options.remote?.() ?? [])];
    if (remoteVersions.length === 0) return index;
    const { paths } = JSON.parse(Buffer.concat(index.parts).toString()) as {
      paths: Record<string, object>;
    };
    for (const remote of remoteVersions) {
      const { group, version, openapi, swagger } = remote;
      const path = `apis/${group}/${version}`;
      delete paths[path];
      if (openapi) paths[path] = { serverRelativeURL: openapi };
      else if (needsOpenApiConversion(remote))
        paths[path] = { serverRelativeURL: `/openapi/v3/${path}?hash=${swagger!.hash}` };
    }
    const bytes = Buffer.from(JSON.stringify({ paths }));
    return { parts: [bytes], hash: createHash("sha512").update(bytes).digest("hex").toUpperCase() };
  }

  #openapiReply(document: Document, type: string, incoming: Incoming): Reply {
    const etag = `"${document.hash}"`;
    const fields = {
      "content-type": type,
      etag,
      vary: "Accept",
      "cache-control": "no-cache, private",
    };
    return incoming.header("if-none-match") === etag
      ? new Reply(304, fields)
      : new Reply(200, fields, document.parts);
  }

  version(): Reply {
    return new Reply(
      200,
      { "content-type": mediaTypes.json, "cache-control": "no-cache, private" },
      JSON.stringify(versionInfo(this.#options.version), null, 2),
    );
  }

  /** Serves /api or /apis, as aggregated or legacy discovery depending on the Accept header. */
  async root(which: "api" | "apis", request: DocumentRequest): Promise<Reply> {
    const negotiated = negotiate(request.incoming.header("accept"), {
      formats: allFormats,
      transforms: aggregated,
    });
    if (!negotiated) throw notAcceptable(listedFormats.map((format) => mediaTypes[format]));
    const { as, format } = negotiated;
    const type = as
      ? `${mediaTypes[format]};g=${as.group};v=${as.version};as=${as.kind}`
      : mediaTypes[format];
    const peers =
      as && which === "apis" && negotiated.profile !== "nopeer"
        ? (this.#options.peers?.() ?? [])
        : [];
    const document = () =>
      as
        ? withPeers(this.discovery.aggregated(which, as.version), peers)
        : which === "api"
          ? this.discovery.versions(this.#options.serverAddress())
          : this.discovery.groups();
    return this.#document(
      `${which} ${type} ${peers.length > 0}`,
      type,
      request,
      negotiated,
      document,
    );
  }

  /** /apis/GROUP */
  group(name: string, request: DocumentRequest): Promise<Reply | undefined> {
    return this.#legacyDiscovery(`group ${name}`, request, () => this.discovery.group(name));
  }

  /** /api/v1 and /apis/GROUP/VERSION */
  resources(group: string, v: string, request: DocumentRequest): Promise<Reply | undefined> {
    return this.#legacyDiscovery(`resources ${group}/${v}`, request, () =>
      this.discovery.resources({ group, version: v }),
    );
  }

  async #legacyDiscovery(
    name: string,
    request: DocumentRequest,
    make: () => object | undefined,
  ): Promise<Reply | undefined> {
    const negotiated = negotiate(request.incoming.header("accept"), { formats: allFormats });
    if (!negotiated) throw notAcceptable(listedFormats.map((format) => mediaTypes[format]));
    const { format } = negotiated;
    if (!make()) return undefined;
    return this.#document(`${name} ${format}`, mediaTypes[format], request, negotiated, make);
  }

  async #document(
    name: string,
    type: string,
    request: DocumentRequest,
    { format, as, pretty: acceptsPretty }: NegotiatedMedia,
    make: () => object | undefined,
  ): Promise<Reply> {
    const { incoming, query } = request;
    const pretty = acceptsPretty || wantsPretty(incoming, query);
    const encoder = await encoderOf(format, pretty);
    const key = `${name} ${pretty}`;
    let found = this.#cache.get(key);
    if (!found) {
      const body = Buffer.concat(
        withTrailingNewline({ format, pretty }, encoder.object(make() ?? {})),
      );
      found = { body, etag: `"${createHash("sha512").update(body).digest("hex").toUpperCase()}"` };
      this.#cache.set(key, found);
    }
    const fields = {
      "content-type": type,
      etag: found.etag,
      vary: "Accept",
      "cache-control": as ? "public" : "no-cache, private",
    };
    if (incoming.header("if-none-match") === found.etag) return new Reply(304, fields);
    return new Reply(200, fields, found.body);
  }

  /** /.well-known/openid-configuration */
  async openid(): Promise<Reply> {
    const document = {
      issuer: this.#options.issuer,
      jwks_uri: this.#options.jwksUri || `https://${this.#options.serverAddress()}/openid/v1/jwks`,
      response_types_supported: ["id_token"],
      subject_types_supported: ["public"],
      id_token_signing_alg_values_supported: [
        ...new Set((await this.#keys()).map((k) => k.alg)),
      ].sort(),
    };
    return new Reply(
      200,
      { "content-type": mediaTypes.json, ...this.#keysCaching() },
      JSON.stringify(document),
    );
  }

  /** /openid/v1/jwks */
  async jwks(): Promise<Reply> {
    const keys = await this.#keys();
    return new Reply(
      200,
      { "content-type": "application/jwk-set+json", ...this.#keysCaching() },
      JSON.stringify({ keys }),
    );
  }

  #keysCaching(): Record<string, string> {
    const seconds = this.#options.signer?.cacheSeconds ?? KEYS_MAX_AGE;
    return { "cache-control": `public, max-age=${seconds}` };
  }

  async #keys() {
    const { publicKeysPem, signer } = this.#options;
    const keys = signer
      ? (await signer.keys()).filter(({ isPublished }) => isPublished)
      : publicKeysPem.map(withId);
    // Several files may have the same key, and a verifier refuses an ambiguous ID.
    const byId = new Map(keys.map(({ id, key }) => [id, key]));
    return Array.from(byId, ([id, key]) => {
      const jwk = key.export({ format: "jwk" });
      return {
        use: "sig",
        kid: id,
        alg: jwk.kty === "RSA" ? "RS256" : (curveAlgorithms[jwk.crv ?? ""] ?? "ES256"),
        ...jwk,
      };
    });
  }
}

const withPeers = (list: object, peers: readonly GroupDiscovery[]): object => ({
  ...list,
  items: mergeDiscovery((list as { items: GroupDiscovery[] }).items, peers),
});

const curveAlgorithms: Readonly<Record<string, string>> = { "P-384": "ES384", "P-521": "ES512" };

function withId(pem: string): Pick<SignerKey, "id" | "key"> {
  const key = createPublicKey(pem);
  return { id: publicKeyId(key), key };
}
