// The progress line of a pull or an import on a terminal.
import { createWriteStream } from "node:fs";
import { pipeline } from "node:stream/promises";
import { formatMebibytes } from "../../platform/byte-size.ts";
import { singleLine, unescapedOutput } from "../../platform/output.ts";
import type { Transfer } from "../../runtime/images/transfers.ts";
import type { ImageTarget } from "../../runtime/targets/target.ts";

/** Milliseconds between two updates. */
const PERIOD = 250;
const CLEAR_LINE = "\r\x1b[K";

interface Screen {
  readonly isTTY?: boolean;
  write(data: Uint8Array): unknown;
}

export function describeTransfers(transfers: readonly Transfer[]): string {
  const sum = (key: "done" | "total") =>
    transfers.reduce((bytes, transfer) => bytes + transfer[key], 0);
  const [done, total] = [sum("done"), sum("total")];
  return total === 0
    ? ""
    : `${formatMebibytes(done, 1)} of ${formatMebibytes(total, 1)} (${Math.floor((100 * done) / total)}%)`;
}

/**
 * Shows "WHAT: STATE" until the work has ended, and then erases it. Shows nothing in a pipe or a
 * log.
 */
export async function withProgress<T>(
  what: string,
  state: () => string | Promise<string>,
  work: Promise<T>,
  screen: Screen = process.stderr,
): Promise<T> {
  if (!screen.isTTY) return work;
  const started = performance.now();
  let isRunning = true;
  const show = async () => {
    const text = (await state()) || `${Math.floor((performance.now() - started) / 1000)} s`;
    if (!isRunning) return;
    screen.write(unescapedOutput(CLEAR_LINE + singleLine(`${what}: ${text}`)));
    timer = setTimeout(show, PERIOD);
  };
  let timer = setTimeout(show, 0);
  try {
    return await work;
  } finally {
    isRunning = false;
    clearTimeout(timer);
    screen.write(unescapedOutput(CLEAR_LINE));
  }
}

/** Like `withProgress`, for the images that the nodes pull or unpack. */
export const withTransferProgress = <T>(
  what: string,
  nodes: ImageTarget,
  work: Promise<T>,
): Promise<T> =>
  withProgress(what, () => nodes.transfers().then(describeTransfers, () => ""), work);

/**
 * Writes a stream to a file, from which every node can then read it. Returns the number of bytes
 * written.
 */
export async function spool(
  what: string,
  source: AsyncIterable<Uint8Array>,
  file: string,
): Promise<number> {
  const output = createWriteStream(file, { mode: 0o600 });
  await withProgress(what, () => formatMebibytes(output.bytesWritten, 1), pipeline(source, output));
  return output.bytesWritten;
}
