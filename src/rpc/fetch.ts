import { logger, stackOf } from "../platform/log.ts";
import type { Exchange } from "./model/exchange.ts";
import { fieldValue } from "./model/fields.ts";
import { ErrorCode } from "./model/http2-errors.ts";
import { toHeaders } from "./model/metadata.ts";
import type { StreamListener } from "./model/stream.ts";

const log = logger("rpc");

/** Handles requests that are not RPCs. Request bodies are not read. */
export type Fetch = (request: Request) => Response | Promise<Response>;

export function serveFetch(
  exchange: Exchange,
  fields: readonly string[],
  fetch: Fetch,
): StreamListener {
  let aborted = false;
  let sentHead = false;
  let drained: (() => void) | undefined;
  const respond = async () => {
    const url = `${fieldValue(fields, ":scheme")}://${fieldValue(fields, ":authority") || "localhost"}${fieldValue(fields, ":path")}`;
    const response = await fetch(
      new Request(url, { method: fieldValue(fields, ":method"), headers: toHeaders(fields) }),
    );
    const head = [":status", String(response.status)];
    for (const [name, value] of response.headers)
      if (name !== "connection" && name !== "transfer-encoding") head.push(name, value);
    sentHead = true;
    exchange.sendHeaders(head, response.body === null);
    for await (const chunk of response.body ?? []) {
      if (aborted) return;
      if (!exchange.sendData(chunk)) await new Promise<void>((resolve) => (drained = resolve));
    }
    if (response.body) exchange.end();
  };
  const failed = (error: unknown) => {
    log.error("Failed to handle request", error, {
      path: fieldValue(fields, ":path"),
      stack: stackOf(error),
    });
    if (sentHead) exchange.reset(ErrorCode.INTERNAL_ERROR);
    else exchange.sendHeaders([":status", "500"], true);
  };
  respond().catch(failed);
  return {
    headers() {},
    data() {},
    drain: () => drained?.(),
    failed() {
      aborted = true;
      drained?.();
    },
  };
}
