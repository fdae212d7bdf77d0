// The static pods of --manifest-url. While the URL fails, the pods of its last answer keep running.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { externalFetch } from "../../platform/http/external.ts";
import { decodeText } from "../../platform/text-file.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import type { HeaderList } from "./settings.ts";
import type { StaticPodsOptions } from "./static-pods.ts";

/** Milliseconds, and bytes of an answer, as upstream. */
const TIMEOUT = 10_000;
const MAX_SIZE = 10 << 20;

export interface UrlPodsOptions extends Omit<StaticPodsOptions, "path"> {
  url: string;
  headers: HeaderList;
  period: number;
}

async function readBody(response: Response): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of response.body ?? []) {
    size += chunk.length;
    if (size > MAX_SIZE) throw new Error(`the answer exceeds ${MAX_SIZE >> 20} MiB`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

export class UrlPods {
  readonly #o: UrlPodsOptions;
  readonly #stop = new AbortController();
  #pods = new Map<string, coreV1.Pod>();
  #text: string | undefined;

  constructor(options: UrlPodsOptions) {
    this.#o = options;
  }

  /** Resolves after the first attempt, so that the pods that still run are not taken for orphans. */
  async start(): Promise<void> {
    const { period: interval, clock, log } = this.#o;
    const { signal } = this.#stop;
    const attempted = Promise.withResolvers<void>();
    const attempt = async (): Promise<undefined> => {
      await this.#read().catch((err: unknown) => {
        if (!signal.aborted) log.warn("Failed to read pods from --manifest-url", { err });
      });
      attempted.resolve();
    };
    void pollUntil(attempt, { interval, clock, signal });
    await attempted.promise;
  }

  stop(): void {
    this.#stop.abort();
  }

  async #read(): Promise<void> {
    const { url, headers, nodeName, gates } = this.#o;
    const signal = AbortSignal.any([this.#stop.signal, AbortSignal.timeout(TIMEOUT)]);
    const response = await externalFetch(url, { headers: [...headers], signal });
    const text = decodeText(await readBody(response));
    if (response.status !== 200) throw new Error(`the server answered ${response.status}`);
    const { staticPodsAt } = await import("./static-pod.ts");
    if (text === this.#text || signal.aborted) return;
    const found = staticPodsAt(text, nodeName, url, gates);
    const next = new Map(found.map((pod) => [pod.metadata.uid!, pod]));
    for (const [uid, pod] of this.#pods) if (!next.has(uid)) this.#o.delete(pod);
    for (const [uid, pod] of next) if (!this.#pods.has(uid)) this.#o.put(pod);
    this.#pods = next;
    this.#text = text;
  }
}
