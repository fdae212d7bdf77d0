// The API server's Warning headers (KEP-1693), such as for a deprecated API or Pod Security.
import { Buffer } from "../platform/buffer.ts";
import { warnOnce } from "./check-arguments.ts";

export type OnWarning = (message: string) => void;

/** As in kubectl, only the code 299 counts. */
const WARNING = /(\d{3}) \S+ "((?:[^"\\]|\\.)*)"/g;

export const printWarning: OnWarning = (message) => warnOnce(`Warning: ${message}`);

export function reportWarnings({ headers }: Response, onWarning: OnWarning): void {
  const header = headers.get("warning");
  if (!header) return;
  // `fetch` reads each byte of a header as one character.
  const text = /[^\0-\xff]/.test(header) ? header : Buffer.from(header, "latin1").toString();
  for (const [, code, quoted] of text.matchAll(WARNING))
    if (code === "299") onWarning(quoted!.replace(/\\(.)/g, "$1"));
}
