// A fetch that reaches the handlers without a socket.

import { Buffer } from "../platform/buffer.ts";
import { Incoming } from "./http/incoming.ts";
import { responseOf } from "./http/response.ts";
import type { UserInfo } from "./model/request.ts";
import type { App } from "./routes/router.ts";

/** A placeholder, because fetch needs absolute URLs. */
const ORIGIN = "http://apiserver";

/** Sends requests as this user. */
export const localFetch =
  (app: App, user: UserInfo) =>
  async (
    url: string,
    { method = "GET", headers, body, signal }: RequestInit,
  ): Promise<Response> => {
    const fields = [
      ":method",
      method,
      ":path",
      url.slice(ORIGIN.length),
      ...[...new Headers(headers)].flat(),
    ];
    const bytes = Buffer.from((body as string | undefined) ?? "");
    if (bytes.length) fields.push("content-length", String(bytes.length));
    const incoming = new Incoming(fields, bytes.length === 0);
    if (bytes.length) incoming.bodyReader.data(bytes, true);
    signal?.addEventListener("abort", () => incoming.bodyReader.failed(), { once: true });
    return responseOf(await app.fetchAs(user, incoming), incoming);
  };
