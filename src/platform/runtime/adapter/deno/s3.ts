// An S3 client with path-style URLs. aws4fetch signs its requests.
import type { S3Client, S3Settings } from "../../model/s3.ts";
import { crypto } from "./modules.ts";

type Query = Readonly<Record<string, string>>;

const sha256 = (data: string | Uint8Array): string =>
  crypto().createHash("sha256").update(data).digest("hex");

/** As many as Bun's client makes. */
const MAX_ATTEMPTS = 4;
/** Milliseconds before the second attempt. Each later delay is twice as long. */
const RETRY_DELAY = 100;

/** Escapes all but RFC 3986's unreserved characters. */
const encode = (text: string): string =>
  encodeURIComponent(text).replace(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );

const entities: Query = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

const unescapeXml = (text: string): string =>
  text.replace(/&(?:#(x?[\da-f]+)|(\w+));/gi, (all, number?: string, name = "") =>
    number ? String.fromCodePoint(Number(`0${number}`)) : (entities[name] ?? all),
  );

/** The text of each element of this name. S3's elements have no attributes. */
const elements = (xml: string, name: string): string[] =>
  Array.from(xml.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, "g")), ([, text]) =>
    unescapeXml(text!),
  );

const s3Error = (code: string, message: string): Error =>
  Object.assign(new Error(message), { name: "S3Error", code });

function errorIn(xml: string, status: number): Error {
  const [code = "UnknownError"] = elements(xml, "Code");
  const [message = `the server answered with status ${status}`] = elements(xml, "Message");
  return s3Error(code, message);
}

/** Repeats a request after a lost connection too, which aws4fetch's own `fetch` does not. */
async function fetchWithRetries(url: URL, init: RequestInit): Promise<Response> {
  for (let attempt = 1; ; attempt++) {
    const isLast = attempt === MAX_ATTEMPTS;
    try {
      // biome-ignore lint/style/noRestrictedGlobals: like Bun's client, it takes the proxies of the environment
      const response = await fetch(url, init);
      if (isLast || (response.status < 500 && response.status !== 429)) return response;
      await response.body?.cancel();
    } catch (error) {
      const { cause, message } = error as Error;
      if (isLast) throw s3Error("ConnectionFailed", (cause as Error)?.message ?? message);
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY * 2 ** (attempt - 1)));
  }
}

/** Regroups a stream into parts of `size` bytes. Only the last is shorter, and may be empty. */
async function* partsOf(content: ReadableStream<Uint8Array>, size: number) {
  let part = new Uint8Array(size);
  let length = 0;
  for await (let chunk of content)
    while (chunk.length > 0) {
      if (length === size) {
        yield { bytes: part, isLast: false };
        part = new Uint8Array(size);
        length = 0;
      }
      const piece = chunk.subarray(0, size - length);
      part.set(piece, length);
      length += piece.length;
      chunk = chunk.subarray(piece.length);
    }
  yield { bytes: part.subarray(0, length), isLast: true };
}

export function openS3(bucket: string, given: S3Settings): S3Client {
  const region =
    given.region || /\bs3[.-]([a-z]+-[\w-]+)\.amazonaws/.exec(given.endpoint ?? "")?.[1];
  const settings = { ...given, region: region ?? "us-east-1" };
  const endpoint = given.endpoint || `s3.${settings.region}.amazonaws.com`;
  const base = (endpoint.includes("://") ? endpoint : `https://${endpoint}`).replace(/\/+$/, "");

  async function send(
    method: string,
    key: string,
    query: Query = {},
    body?: string | Uint8Array<ArrayBuffer>,
  ): Promise<Response> {
    const url = new URL(`${base}/${[bucket, ...key.split("/")].map(encode).join("/")}`);
    url.search = Object.keys(query)
      .sort()
      .map((name) => `${name}=${encode(query[name]!)}`)
      .join("&");
    const { AwsV4Signer } = await import("aws4fetch");
    const { headers } = await new AwsV4Signer({
      ...settings,
      service: "s3",
      method,
      url: url.href,
      headers: { "x-amz-content-sha256": sha256(body ?? "") },
    }).sign();
    const response = await fetchWithRetries(url, { method, headers, body, redirect: "manual" });
    if (!response.ok) throw errorIn(await response.text(), response.status);
    return response;
  }

  /** A response with status 200 can still hold an error. */
  async function xmlOf(response: Response): Promise<string> {
    const xml = await response.text();
    if (xml.includes("<Error>")) throw errorIn(xml, response.status);
    return xml;
  }

  async function put(key: string, content: ReadableStream<Uint8Array>, partBytes: number) {
    let uploadId: string | undefined;
    const uploaded: string[] = [];
    try {
      for await (const { bytes, isLast } of partsOf(content, partBytes)) {
        if (isLast && !uploadId) return void (await xmlOf(await send("PUT", key, {}, bytes)));
        uploadId ??= elements(
          await xmlOf(await send("POST", key, { uploads: "" })),
          "UploadId",
        )[0]!;
        const partNumber = String(uploaded.length + 1);
        const response = await send("PUT", key, { partNumber, uploadId }, bytes);
        await response.body?.cancel();
        const etag = response.headers.get("etag");
        uploaded.push(`<Part><PartNumber>${partNumber}</PartNumber><ETag>${etag}</ETag></Part>`);
      }
      const list = `<CompleteMultipartUpload>${uploaded.join("")}</CompleteMultipartUpload>`;
      await xmlOf(await send("POST", key, { uploadId: uploadId! }, list));
    } catch (error) {
      // The first error is the one to report.
      if (uploadId) await send("DELETE", key, { uploadId }).catch(() => undefined);
      throw error;
    }
  }

  return {
    put,
    get(key) {
      let reader: ReadableStreamDefaultReader<Uint8Array> | undefined;
      return new ReadableStream({
        async pull(controller) {
          reader ??= (await send("GET", key)).body!.getReader();
          const { done, value } = await reader.read();
          if (done) controller.close();
          else controller.enqueue(value);
        },
        cancel: () => reader?.cancel(),
      });
    },
    async list(prefix, token) {
      const query = { "list-type": "2", prefix, ...(token && { "continuation-token": token }) };
      const xml = await xmlOf(await send("GET", "", query));
      const isTruncated = elements(xml, "IsTruncated")[0] === "true";
      return {
        keys: elements(xml, "Key"),
        continuationToken: isTruncated ? elements(xml, "NextContinuationToken")[0] : undefined,
      };
    },
    delete: async (key) => void (await xmlOf(await send("DELETE", key))),
  };
}
