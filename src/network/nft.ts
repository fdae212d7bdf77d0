// Applies the scripts of table.ts with the nft program. Set and map elements go directly over
// netlink.

import { SystemError } from "../platform/ffi.ts";
import { inNamespace } from "../platform/linux/netns.ts";
import { applyNftBatch } from "../platform/linux/nft-batch.ts";
import { kernelLacksNftables, nftablesGeneration } from "../platform/linux/nft-generation.ts";
import { countRules } from "../platform/linux/nft-rules.ts";
import { type RunOptions, run as runProgram } from "../platform/process.ts";
import { which } from "../platform/runtime/which.ts";
import { elementCommands, type SetChange } from "./commands.ts";
import { describeError, type ElementMessage, elementMessages } from "./element-messages.ts";
import { setTypeOf } from "./set-type.ts";
import type { NftScript, NftTable, NftTableId } from "./table.ts";

async function run(command: string[], options: RunOptions = {}): Promise<string> {
  const { code, stdout, stderr } = await runProgram(command, options).catch(
    (e: NodeJS.ErrnoException) => {
      if (e.code === "ENOENT")
        throw new Error(`${command[0]} is missing: install the package nftables`, { cause: e });
      throw e;
    },
  );
  // The first two lines have the error and the failed command.
  if (code !== 0)
    throw new Error(
      `${command[0]}: ${stderr.trim().split("\n").slice(0, 2).join(" ") || `exit code ${code}`}`,
    );
  return stdout;
}

/**
 * Whether nft cannot be used here, so that there is no table to find or to remove. Ask only after
 * nft has failed.
 */
export const lacksNftables = (): boolean => !which("nft") || kernelLacksNftables();

/**
 * The path of the network namespace that a command prefix enters: "" without a prefix, or undefined
 * for an unknown prefix.
 */
export function namespaceOf(prefix: readonly string[]): string | undefined {
  const [program, file = "", ...rest] = prefix;
  if (program === undefined) return "";
  if (
    program === "nsenter" &&
    file.startsWith("--net=") &&
    (rest.length === 0 || rest.join() === "--")
  )
    return file.slice("--net=".length);
  return prefix.length === 4 && prefix.slice(0, 3).join(" ") === "ip netns exec"
    ? `/run/netns/${prefix[3]}`
    : undefined;
}

/** A batch of this size blocks the event loop for a few milliseconds. */
const ELEMENTS_PER_BATCH = 4500;

function* batches(changes: readonly SetChange[]): Generator<SetChange> {
  for (const change of changes)
    for (let i = 0; i < change.elements.length; i += ELEMENTS_PER_BATCH)
      yield { ...change, elements: change.elements.slice(i, i + ELEMENTS_PER_BATCH) };
}

export class Nft {
  readonly #prefix: readonly string[];
  readonly #namespace: string | undefined;
  /** @param prefix Precedes each nft command, such as `ip netns exec NAME`. */
  constructor(prefix: readonly string[] = []) {
    this.#prefix = prefix;
    this.#namespace = namespaceOf(prefix);
  }

  /** Applies the scripts, in stages where they allow it. */
  async applyScripts(scripts: readonly NftScript[]): Promise<void> {
    const stages = scripts.flatMap((s) => s.stages ?? []);
    const [newSetElements, elements] = [
      stages.flatMap((p) => p.newSetElements),
      stages.flatMap((p) => p.elements),
    ];
    const applyAtomically = () => this.apply(scripts.map((s) => s.text).join(""));
    const canUseNetlink = [...newSetElements, ...elements].every(
      (c) => setTypeOf(c.definition) !== undefined,
    );
    if (stages.length < scripts.length || this.#namespace === undefined || !canUseNetlink)
      return await applyAtomically();
    const [before, after] = [
      stages.map((p) => p.before).join(""),
      stages.map((p) => p.after).join(""),
    ];
    try {
      if (before) await this.apply(before);
    } catch (error) {
      // For a table that exists, nft 1.0.6 may fail on its cached maps before it gets to "File exists".
      if (stages.some((p) => p.createsTable)) return await applyAtomically();
      throw error;
    }
    for (const batch of batches(newSetElements)) {
      await this.changeElements([batch]);
      await new Promise((resolve) => setImmediate(resolve));
    }
    if (elements.length > 0) await this.changeElements(elements);
    if (after) await this.apply(after);
  }

  /** Adds and deletes elements in one transaction, without reading the table. */
  async changeElements(changes: readonly SetChange[]): Promise<void> {
    const elements = changes.filter((change) => change.elements.length > 0);
    const messages = elementMessages(elements);
    if (!messages || !this.#sendNetlink(messages)) await this.apply(elementCommands(elements));
  }

  /** Returns false if netlink cannot be used. Throws if the kernel rejects the change. */
  #sendNetlink(messages: readonly ElementMessage[]): boolean {
    const change = () => applyNftBatch(messages);
    try {
      const failure = this.#namespace ? inNamespace("net", this.#namespace, change) : change();
      if (!failure) return true;
      const why = describeError(messages, failure);
      if (why === undefined) return false;
      throw new Error(`nftables: ${why}`);
    } catch (error) {
      if (error instanceof SystemError) return false;
      throw error;
    }
  }

  /**
   * Returns the ruleset generation, which changes with any table. It is undefined with a command
   * prefix.
   */
  generation(): number | undefined {
    return this.#prefix.length === 0 ? nftablesGeneration() : undefined;
  }

  /**
   * Whether a table was deleted or flushed. Unlike a comparison of listings, it is cheap and needs
   * no baseline. False with a command prefix.
   */
  isFlushed({ id, appliedHooks }: NftTable): boolean {
    const count = (chain: string): number =>
      countRules(id.family, id.name, chain) ?? Number.POSITIVE_INFINITY;
    return (
      this.#prefix.length === 0 &&
      appliedHooks.some(({ name, rules }) => count(name) < rules.length)
    );
  }

  /** What `nft --version` prints, such as "nftables v1.0.6 (Lester Gooch #5)". */
  version(): Promise<string> {
    return run([...this.#prefix, "nft", "--version"]);
  }

  /** Whether nft and the kernel would accept the commands. Nothing is applied. */
  accepts(script: string): Promise<boolean> {
    return run([...this.#prefix, "nft", "--check", "-f", "-"], { input: script }).then(
      () => true,
      () => false,
    );
  }

  /** Applies the commands as one transaction. */
  async apply(script: string): Promise<void> {
    await run([...this.#prefix, "nft", "-f", "-"], { input: script });
  }

  /**
   * Lists a table without counters and dynamic set elements, or without any elements if `terse`.
   * Returns undefined if it does not exist.
   */
  async list(id: NftTableId, terse = false, signal?: AbortSignal): Promise<string | undefined> {
    const listing = await this.#list(id, terse ? ["-s", "-t"] : ["-s"], signal && { signal });
    return listing && withoutDynamic(listing);
  }

  /** Lists a table with the elements that packets have added, and with their remaining times. */
  listWithState(id: NftTableId): Promise<string | undefined> {
    return this.#list(id, []);
  }

  async #list(
    { family, name }: NftTableId,
    flags: readonly string[],
    options?: RunOptions,
  ): Promise<string | undefined> {
    try {
      return await run(
        [...this.#prefix, "nft", ...flags, "-n", "list", "table", family, name],
        options,
      );
    } catch (e) {
      if (/No such file or directory/.test((e as Error).message)) return undefined;
      if (lacksNftables()) return undefined;
      throw e;
    }
  }

  /** Like `delete`, but it also works on a kernel without the table's family, or without nftables. */
  async deleteIfPresent(id: NftTableId): Promise<void> {
    if ((await this.list(id)) !== undefined) await this.delete(id);
  }

  /** Deletes a table, if it exists. */
  async delete({ family, name }: NftTableId): Promise<void> {
    await this.apply(`add table ${family} ${name}\ndelete table ${family} ${name}\n`);
  }
}

/**
 * Removes the elements of dynamic sets from an nft listing. Rules add those elements as packets
 * pass, so they are not drift.
 */
export const withoutDynamic = (listing: string): string =>
  listing.replace(
    /(\n\t(?:set|map) [^\n]*\{\n(?:\t\t[^\n]*\n)*?\t\tflags [^\n]*dynamic[^\n]*\n(?:\t\t[^\n]*\n)*?)\t\telements = \{[^}]*\}\n/g,
    "$1",
  );
