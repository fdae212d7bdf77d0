// Carries out what table.ts writes: by the nft program, and elements of sets and maps
// by messages to the kernel itself.
import { SystemError } from "../platform/ffi.ts";
import { inNamespace } from "../platform/linux/netns.ts";
import { changeNftables } from "../platform/linux/nft-batch.ts";
import { run as runProgram } from "../platform/process.ts";
import { elementCommands, type SetChange } from "./commands.ts";
import { type ElementMessage, elementMessages, inWords } from "./element-messages.ts";
import { setTypeOf } from "./set-type.ts";
import type { NftScript, NftTableId } from "./table.ts";

async function run(command: string[], input?: string): Promise<string> {
  const { code, stdout, stderr } = await runProgram(command, input === undefined ? {} : { input }).catch((e: NodeJS.ErrnoException) => {
    if (e.code === "ENOENT") throw new Error(`${command[0]} is missing: install the package nftables`, { cause: e });
    throw e;
  });
  // nft quotes the command and marks the place below it: its first lines tell enough.
  if (code !== 0) throw new Error(`${command[0]}: ${stderr.trim().split("\n").slice(0, 2).join(" ") || `exit code ${code}`}`);
  return stdout;
}

/**
 * The file of the network namespace that a prefix of commands enters, where it does
 * nothing else: "" for our own, undefined where nobody but the prefix knows the way.
 */
function namespaceOf(prefix: readonly string[]): string | undefined {
  const [program, file = "", ...rest] = prefix;
  if (program === undefined) return "";
  if (program === "nsenter" && file.startsWith("--net=") && (rest.length === 0 || rest.join() === "--")) return file.slice("--net=".length);
  return prefix.length === 4 && prefix.slice(0, 3).join(" ") === "ip netns exec" ? `/run/netns/${prefix[3]}` : undefined;
}

/** Elements that the kernel takes in some milliseconds, in which nothing else of the process runs. */
const PIECE = 4500;

function* pieces(changes: readonly SetChange[]): Generator<SetChange> {
  for (const change of changes)
    for (let i = 0; i < change.elements.length; i += PIECE) yield { ...change, elements: change.elements.slice(i, i + PIECE) };
}

export class Nft {
  readonly #prefix: readonly string[];
  readonly #namespace: string | undefined;
  /** @param prefix what it is called with before nft itself, such as `ip netns exec NAME` in tests */
  constructor(prefix: readonly string[] = []) {
    this.#prefix = prefix;
    this.#namespace = namespaceOf(prefix);
  }

  /** Brings tables to what their scripts say, each in one transaction as packets see it. */
  async carryOut(scripts: readonly NftScript[]): Promise<void> {
    const parts = scripts.flatMap((s) => s.parts ?? []);
    const [filling, elements] = [parts.flatMap((p) => p.filling), parts.flatMap((p) => p.elements)];
    const atOnce = () => this.apply(scripts.map((s) => s.text).join(""));
    const isKnown = [...filling, ...elements].every((c) => setTypeOf(c.definition) !== undefined);
    if (parts.length < scripts.length || this.#namespace === undefined || !isKnown) return await atOnce();
    const [before, after] = [parts.map((p) => p.before).join(""), parts.map((p) => p.after).join("")];
    try {
      if (before) await this.apply(before);
    } catch (error) {
      if (parts.some((p) => p.fresh) && /File exists/.test((error as Error).message)) return await atOnce();
      throw error;
    }
    for (const piece of pieces(filling)) {
      await this.#change([piece]);
      await new Promise((resolve) => setImmediate(resolve));
    }
    if (elements.length > 0) await this.#change(elements);
    if (after) await this.apply(after);
  }

  async #change(elements: readonly SetChange[]): Promise<void> {
    const messages = elementMessages(elements);
    if (!messages || !this.#tell(messages)) await this.apply(elementCommands(elements));
  }

  /** False where the kernel takes no such messages from us. Throws where it refuses what they say. */
  #tell(messages: readonly ElementMessage[]): boolean {
    const change = () => changeNftables(messages);
    try {
      const refusal = this.#namespace ? inNamespace("net", this.#namespace, change) : change();
      if (!refusal) return true;
      const why = inWords(messages, refusal);
      if (why === undefined) return false;
      throw new Error(`nftables: ${why}`);
    } catch (error) {
      if (error instanceof SystemError) return false;
      throw error;
    }
  }

  /** What `nft --version` prints, such as "nftables v1.0.6 (Lester Gooch #5)". */
  version(): Promise<string> {
    return run([...this.#prefix, "nft", "--version"]);
  }

  /** Carries out all of the commands or none of them. */
  async apply(script: string): Promise<void> {
    await run([...this.#prefix, "nft", "-f", "-"], script);
  }

  /**
   * What the kernel has of a table, without what packets change in it: counters
   * and the elements of dynamic sets; `terse` leaves out all elements. Undefined
   * when there is no such table.
   */
  async list({ family, name }: NftTableId, terse = false): Promise<string | undefined> {
    try {
      return withoutDynamic(await run([...this.#prefix, "nft", "-s", "-n", ...(terse ? ["-t"] : []), "list", "table", family, name]));
    } catch (e) {
      if (/No such file or directory/.test((e as Error).message)) return undefined;
      throw e;
    }
  }

  /** Does nothing where there is no such table. */
  async delete({ family, name }: NftTableId): Promise<void> {
    await this.apply(`add table ${family} ${name}\ndelete table ${family} ${name}\n`);
  }
}

/** A listing without the elements that rules have put into sets. */
export const withoutDynamic = (listing: string): string =>
  listing.replace(
    /(\n\t(?:set|map) [^\n]*\{\n(?:\t\t[^\n]*\n)*?\t\tflags [^\n]*dynamic[^\n]*\n(?:\t\t[^\n]*\n)*?)\t\telements = \{[^}]*\}\n/g,
    "$1",
  );
