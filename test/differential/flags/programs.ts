// Runs upstream's programs and kubun's from the same command lines, on loopback.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { UnusedFlags } from "../../../src/components/model/unused-flags.ts";
import type { KeyPair } from "../../../src/platform/crypto/certificate.ts";
import { mustRun } from "../../../src/platform/process.ts";
import { executable } from "../../../src/testing/executable.ts";
import type { Need } from "../../../src/testing/needs.ts";
import { answerOf, ComponentProcess } from "../../e2e/support/component-process.ts";
import { upstream, upstreamProgram } from "../../e2e/support/upstream.ts";

export const sides = ["upstream", "kubun"] as const;
export type Side = (typeof sides)[number];

export const needsOf = (side: Side, program: string): Need[] =>
  side === "upstream" ? [upstreamProgram(program)] : [];

export const commandOf = (side: Side, program: string): string[] =>
  side === "upstream" ? [upstream(program)] : [executable, program];

/** Each value that a table accepts without a warning, as "name=value". */
export const silentValuesOf = (table: UnusedFlags): string[] =>
  Object.entries(table).flatMap(([name, { acceptedValues }]) =>
    acceptedValues.filter(Boolean).map((value) => `${name}=${value}`),
  );

/** Those values as arguments, less the flags that upstream's installed version does not have. */
export async function silentFlagsOf(
  side: Side,
  program: string,
  table: UnusedFlags,
): Promise<string[]> {
  const flags = silentValuesOf(table).map((each) => `--${each}`);
  if (side === "kubun") return flags;
  const help = await mustRun([upstream(program), "--help"]);
  return flags.filter((flag) => new RegExp(`^ +${flag.split("=")[0]} `, "m").test(help));
}

/** What kubun logs about a flag without effect. */
export const IGNORED_FLAG: RegExp = /--[\w-]+ is (ignored|not enforced)/;

/** A test's files and processes. */
export class Workspace implements AsyncDisposable {
  readonly dir: string = mkdtempSync(join(tmpdir(), "kubun-flags-"));
  readonly #processes: ComponentProcess[] = [];

  /** Returns the path. An object is written as JSON. */
  file(name: string, content: string | object): string {
    const path = join(this.dir, name);
    writeFileSync(path, typeof content === "string" ? content : JSON.stringify(content));
    return path;
  }

  pair(name: string, { cert, key }: KeyPair): [cert: string, key: string] {
    return [this.file(`${name}.crt`, cert), this.file(`${name}.key`, key)];
  }

  /** Resolves once the URL responds with 200, or the function with true. */
  async start(
    command: readonly string[],
    isReady: string | (() => Promise<boolean>),
  ): Promise<ComponentProcess> {
    const ready = async (): Promise<boolean> => {
      if (typeof isReady !== "string") return isReady();
      await answerOf({ url: isReady, holds: "" });
      return true;
    };
    const spec = { name: command.slice(0, 2).join(" "), command: [...command], probes: [], ready };
    const started = new ComponentProcess(spec, join(this.dir, `${this.#processes.length}.log`));
    this.#processes.push(started);
    started.start();
    await started.ready();
    return started;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const each of this.#processes) await each.end("SIGKILL");
    rmSync(this.dir, { recursive: true, force: true });
  }
}

export interface RequestOptions {
  client?: KeyPair;
  headers?: Record<string, string>;
}

/** A GET on a new connection, without verifying the server. */
export const get = (
  url: string,
  { client, headers = {} }: RequestOptions = {},
): Promise<Response> =>
  fetch(url, { headers, keepalive: false, tls: { rejectUnauthorized: false, ...client } });

export const codeOf = async (url: string, options?: RequestOptions): Promise<number> =>
  (await get(url, options)).status;
