// The console's static files and the cluster's name. They hold no secret, so they need no
// authentication.

import { promisify } from "node:util";
import { brotliCompress, constants, gzip } from "node:zlib";
import { denoBuildFile } from "../platform/program.ts";
import { readPageFiles } from "../platform/runtime/adapter/deno/page.ts";
import type { PageFile } from "../platform/runtime/model/page.ts";
import { isBun } from "../platform/runtime/runtime.ts";
import { CLUSTER_INFO_PATH, type ClusterInfo } from "./protocol.ts";

export interface PageRequest {
  readonly method: string;
  /** Path and query; the path is /console or below it. */
  readonly target: string;
  /** A header by its lower-case name. */
  header(name: string): string | undefined;
}

export type ClusterInfoProvider = () => ClusterInfo | Promise<ClusterInfo>;

export interface PageResponse {
  readonly status: number;
  readonly headers: Record<string, string>;
  readonly body?: string | Uint8Array;
}

/** Inline styles are allowed because the terminal generates its styles at run time. */
const contentSecurityPolicy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self' 'unsafe-inline'",
  "img-src 'self' data:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

const headers = {
  "content-security-policy": contentSecurityPolicy,
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
  "cross-origin-opener-policy": "same-origin",
};

/**
 * The content encodings, best compression first. A higher Brotli quality would delay the first
 * visitor.
 */
const encodings: Readonly<Record<string, (bytes: Uint8Array) => Promise<Uint8Array>>> = {
  br: (bytes) =>
    promisify(brotliCompress)(bytes, {
      params: {
        [constants.BROTLI_PARAM_QUALITY]: 5,
        [constants.BROTLI_PARAM_SIZE_HINT]: bytes.length,
      },
    }),
  gzip: promisify(gzip),
};

interface CachedFile extends PageFile {
  /** The compressed contents by encoding, filled on the first request for each. */
  readonly compressed: Map<string, Promise<Uint8Array>>;
}

let files: Promise<ReadonlyMap<string, CachedFile>> | undefined;

async function load(): Promise<ReadonlyMap<string, CachedFile>> {
  const all = isBun
    ? await (await import("./files.ts")).consoleFiles()
    : readPageFiles(denoBuildFile("console"));
  return new Map(all.map((file) => [file.path, { ...file, compressed: new Map() }]));
}

function compress({ compressed, bytes }: CachedFile, encoding: string): Promise<Uint8Array> {
  return compressed.getOrInsertComputed(encoding, () => encodings[encoding]!(bytes));
}

const text = (status: number, body: string): PageResponse => ({
  status,
  headers: { ...headers, "content-type": "text/plain; charset=utf-8" },
  body,
});

/** Responds to a request for the page or one of its files. */
export async function servePage(
  incoming: PageRequest,
  getClusterInfo: ClusterInfoProvider = () => ({}),
): Promise<PageResponse> {
  if (incoming.method !== "GET" && incoming.method !== "HEAD")
    return { status: 405, headers: { ...headers, allow: "GET, HEAD" } };
  const [path = ""] = incoming.target.split("?");
  // The page's relative URLs need the trailing slash.
  if (path === "/console") return { status: 302, headers: { ...headers, location: "console/" } };
  if (path === CLUSTER_INFO_PATH)
    return {
      status: 200,
      headers: { ...headers, "content-type": "application/json", "cache-control": "no-store" },
      body: JSON.stringify(await getClusterInfo()),
    };
  files ??= load().catch((error) => {
    files = undefined;
    throw error;
  });
  const file = (await files).get(path.slice("/console/".length));
  if (!file) return text(404, "404 page not found\n");
  // The names of assets contain a hash of their contents, but the page's URL does not.
  const cacheControl = file.path ? "public, max-age=31536000, immutable" : "no-cache";
  const common = {
    ...headers,
    etag: file.etag,
    "cache-control": cacheControl,
    vary: "accept-encoding",
  };
  if (incoming.header("if-none-match") === file.etag) return { status: 304, headers: common };
  const accepted = (incoming.header("accept-encoding") ?? "")
    .split(",")
    .map((one) => one.split(";")[0]!.trim());
  const encoding = Object.keys(encodings).find((name) => accepted.includes(name));
  return encoding
    ? {
        status: 200,
        headers: { ...common, "content-type": file.type, "content-encoding": encoding },
        body: await compress(file, encoding),
      }
    : { status: 200, headers: { ...common, "content-type": file.type }, body: file.bytes };
}
