// dist/kubun.sum says which file was compiled: "DIGEST SIZE INODE", and it has that file's mtime.
// INODE is that of the package's directory, because another checkout's dist/ is not current here,
// whatever its times. bin/kubun checks all but the digest.
import { createHash } from "node:crypto";
import { createReadStream, futimesSync, statSync, utimesSync } from "node:fs";
import { readText, writeAtomic } from "../../platform/files.ts";

export class ExecutableChecksum {
  readonly file: string;
  readonly #executable: string;
  readonly #root: string;

  /** @param root the package's directory */
  constructor(executable: string, root: string) {
    this.file = `${executable}.sum`;
    this.#executable = executable;
    this.#root = root;
  }

  /**
   * Whether the executable has the recorded size and mtime, and is in the same package. Mirrors
   * `is_intact` in bin/kubun.
   */
  matchesMetadata(): boolean {
    return (
      readText(this.file)?.endsWith(this.#metadata()) === true &&
      statSync(this.file).mtimeMs === statSync(this.#executable).mtimeMs
    );
  }

  /** Reads the whole executable. This also recognizes a copy. */
  async matchesContent(): Promise<boolean> {
    return readText(this.file)?.split(" ")[0] === (await this.#digest());
  }

  async record(): Promise<void> {
    const { mtimeMs } = statSync(this.#executable);
    // Only whole seconds can be set exactly, and survive in an archive.
    const seconds = Math.floor(mtimeMs / 1000);
    if (mtimeMs !== seconds * 1000) utimesSync(this.#executable, seconds, seconds);
    writeAtomic(this.file, (await this.#digest()) + this.#metadata(), 0o644, (fd) =>
      futimesSync(fd, seconds, seconds),
    );
  }

  #metadata(): string {
    return ` ${statSync(this.#executable).size} ${statSync(this.#root, { bigint: true }).ino}\n`;
  }

  async #digest(): Promise<string> {
    const hash = createHash("sha256");
    for await (const chunk of createReadStream(this.#executable, { highWaterMark: 1 << 20 }))
      hash.update(chunk);
    return hash.digest("hex");
  }
}
