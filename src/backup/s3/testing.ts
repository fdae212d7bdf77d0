// An S3 server in memory, on loopback, that can fail any request in the ways that Amazon documents.
import { createHash, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import type { S3Settings } from "../../cluster/credentials/s3-settings.ts";

export interface Reply {
  status: number;
  headers?: Record<string, string>;
  body?: Buffer | string;
  /** Drops the connection: in place of the reply, or after half of its body. */
  cut?: "before" | "within";
  /** Delays a cut within the body. */
  cutAfter?: Promise<void>;
}

export interface MockRequest {
  /** S3's name of the operation, such as UploadPart. */
  operation: string;
  key: string;
  query: URLSearchParams;
  headers: IncomingMessage["headers"];
  body: Buffer;
}

/** Answers a request. It calls `serve` if the request is to take effect. */
export type Handler = (request: MockRequest, serve: () => Reply) => Reply | Promise<Reply>;

export const errorReply = (status: number, code: string): Reply => ({
  status,
  body: `<?xml version="1.0" encoding="UTF-8"?>\n<Error><Code>${code}</Code><Message>Injected</Message></Error>`,
});

const md5 = (bytes: Buffer, encoding: "hex" | "base64"): string =>
  createHash("md5").update(bytes).digest(encoding);
const etagOf = (bytes: Buffer): string => `"${md5(bytes, "hex")}"`;

const xml = (root: string, content: string): Reply => ({
  status: 200,
  body: `<?xml version="1.0" encoding="UTF-8"?>\n<${root} xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${content}</${root}>`,
});

function operationOf(method: string | undefined, query: URLSearchParams): string {
  const isUpload = query.has("uploadId");
  if (method === "GET") return query.has("list-type") ? "ListObjectsV2" : "GetObject";
  if (method === "PUT") return isUpload ? "UploadPart" : "PutObject";
  if (method === "POST") return isUpload ? "CompleteMultipartUpload" : "CreateMultipartUpload";
  if (method === "DELETE") return isUpload ? "AbortMultipartUpload" : "DeleteObject";
  return "HeadObject";
}

const metadataOf = ({ headers }: MockRequest): Record<string, string> =>
  Object.fromEntries(
    Object.entries(headers).filter(([name]) => name.startsWith("x-amz-meta-")),
  ) as Record<string, string>;

const KEYS_PER_PAGE = 3;

export class MockS3 implements AsyncDisposable {
  readonly objects = new Map<string, { bytes: Buffer; metadata?: Record<string, string> }>();
  readonly uploads = new Map<string, { parts: Buffer[]; metadata: Record<string, string> }>();
  readonly requests: MockRequest[] = [];
  handler: Handler = (_, serve) => serve();
  readonly #server = createServer((request, response) => {
    this.#answer(request, response).catch(() => response.destroy());
  });

  static async start(): Promise<MockS3> {
    const mock = new MockS3();
    await once(mock.#server.listen(0, "127.0.0.1"), "listening");
    return mock;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  get settings(): S3Settings {
    const endpoint = `http://127.0.0.1:${this.port}`;
    return { endpoint, region: "us-east-1", accessKeyId: "test", secretAccessKey: "test" };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  async #answer(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams: query } = new URL(incoming.url!, this.settings.endpoint);
    const request: MockRequest = {
      operation: operationOf(incoming.method, query),
      key: decodeURIComponent(pathname.split("/").slice(2).join("/")),
      query,
      headers: incoming.headers,
      body: await buffer(incoming),
    };
    this.requests.push(request);
    const reply = await this.handler(request, () => this.#serve(request));
    if (reply.cut === "before") return void incoming.socket.destroy();
    const body = Buffer.from(reply.body ?? "");
    response.writeHead(reply.status, { ...reply.headers, "content-length": body.length });
    if (!reply.cut || body.length === 0) return void response.end(body);
    await new Promise((resolve) => response.write(body.subarray(0, body.length >> 1), resolve));
    await reply.cutAfter;
    incoming.socket.end();
  }

  #serve(request: MockRequest): Reply {
    const { operation, key, query, headers, body } = request;
    // The rule of a bucket with Object Lock.
    if (["PutObject", "UploadPart"].includes(operation) && !headers["content-md5"])
      return errorReply(400, "InvalidRequest");
    if (headers["content-md5"] && headers["content-md5"] !== md5(body, "base64"))
      return errorReply(400, "BadDigest");
    if (headers["if-none-match"] && this.objects.has(key))
      return errorReply(412, "PreconditionFailed");
    const uploadId = query.get("uploadId");
    if (uploadId) return this.#serveUpload(request, uploadId);
    switch (operation) {
      case "ListObjectsV2":
        return this.#list(query);
      case "PutObject":
        this.objects.set(key, { bytes: body, metadata: metadataOf(request) });
        return { status: 200, headers: { etag: etagOf(body) } };
      case "DeleteObject":
        this.objects.delete(key);
        return { status: 204 };
      case "CreateMultipartUpload": {
        const id = randomUUID();
        this.uploads.set(id, { parts: [], metadata: metadataOf(request) });
        return xml("InitiateMultipartUploadResult", `<UploadId>${id}</UploadId>`);
      }
      default:
        return this.#get(request);
    }
  }

  #serveUpload({ operation, key, query, body }: MockRequest, id: string): Reply {
    const upload = this.uploads.get(id);
    if (!upload) return errorReply(404, "NoSuchUpload");
    if (operation === "UploadPart") {
      upload.parts[Number(query.get("partNumber")) - 1] = body;
      return { status: 200, headers: { etag: etagOf(body) } };
    }
    if (operation === "AbortMultipartUpload") {
      this.uploads.delete(id);
      return { status: 204 };
    }
    const named = Array.from(String(body).matchAll(/<ETag>(.*?)<\/ETag>/g), ([, etag]) => etag);
    if (named.join() !== upload.parts.map(etagOf).join()) return errorReply(400, "InvalidPart");
    this.uploads.delete(id);
    const bytes = Buffer.concat(upload.parts);
    this.objects.set(key, { bytes, metadata: upload.metadata });
    return xml("CompleteMultipartUploadResult", `<ETag>${etagOf(bytes)}</ETag>`);
  }

  #get({ key, headers: { range } }: MockRequest): Reply {
    const object = this.objects.get(key);
    if (!object) return errorReply(404, "NoSuchKey");
    const { bytes, metadata } = object;
    const headers = { ...metadata, etag: etagOf(bytes) };
    if (!range) return { status: 200, headers, body: bytes };
    const first = Number(/-?\d+/.exec(range));
    const start = first < 0 ? Math.max(0, bytes.length + first) : first;
    const rest = { "content-range": `bytes ${start}-${bytes.length - 1}/${bytes.length}` };
    return { status: 206, headers: { ...headers, ...rest }, body: bytes.subarray(start) };
  }

  #list(query: URLSearchParams): Reply {
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(query.get("prefix")!));
    const start = Number(query.get("continuation-token"));
    const end = start + KEYS_PER_PAGE;
    const page = keys
      .sort()
      .slice(start, end)
      .map((key) => `<Contents><Key>${key.replaceAll("&", "&amp;")}</Key></Contents>`);
    const token = end < keys.length ? `<NextContinuationToken>${end}</NextContinuationToken>` : "";
    return xml(
      "ListBucketResult",
      `<IsTruncated>${token !== ""}</IsTruncated>${token}${page.join("")}`,
    );
  }
}
