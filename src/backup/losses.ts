// Records what the file system of a restore or a clone cannot hold.
import { constants } from "node:os";
import { errorCode } from "../platform/errors.ts";
import { plural } from "../platform/plural.ts";

const { errno } = constants;

/** The ways in which file systems refuse a name, a size, a type of file, an owner or an attribute. */
const refusals: ReadonlySet<number> = new Set([
  ...[errno.E2BIG, errno.EFBIG, errno.EMLINK, errno.ENAMETOOLONG, errno.EOVERFLOW, errno.ERANGE],
  ...[errno.EILSEQ, errno.EINVAL, errno.ENOSYS, errno.ENOTSUP, errno.EPERM, errno.EXDEV],
  // Names may differ only in their case.
  errno.EEXIST,
]);

/** Whether the error concerns one file, rather than a disk that is full or failing. */
export const isRefusal = (error: unknown): boolean =>
  refusals.has(Math.abs((error as NodeJS.ErrnoException).errno ?? 0)) ||
  errorCode(error) === "ERR_OUT_OF_RANGE";

const quote = (bytes: Uint8Array | string): string => JSON.stringify(Buffer.from(bytes).toString());

export class Losses {
  /** By what was lost, the first path and the number of files. */
  readonly #lost = new Map<string, { path: string; count: number }>();

  /** @param what such as "the owner" */
  addProperty(what: string, path: Uint8Array): void {
    this.#lost.getOrInsertComputed(what, () => ({ path: ` of ${quote(path)}`, count: 0 })).count++;
  }

  addAttribute(name: Uint8Array | string, path: Uint8Array): void {
    this.addProperty(`the extended attribute ${quote(name)}`, path);
  }

  addFile(path: Uint8Array): void {
    this.#lost.set(quote(path), { path: "", count: 1 });
  }

  /** Lines for the user. */
  notes(): string[] {
    return Array.from(this.#lost, ([what, { path, count }]) => {
      const more = count > 1 ? ` and ${plural(count - 1, "other file")}` : "";
      return `warning: left out, because it can't be stored here: ${what}${path}${more}.`;
    });
  }
}
