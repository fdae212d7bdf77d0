import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** A temporary directory for archives. They are large, so Ctrl-C removes it too. */
export function scratchDirectory(): Disposable & { path: string } {
  const path = mkdtempSync(join(tmpdir(), "kubun-image-"));
  const remove = () => rmSync(path, { recursive: true, force: true });
  const interrupted = () => {
    remove();
    process.exit(130);
  };
  process.once("SIGINT", interrupted);
  return {
    path,
    [Symbol.dispose]() {
      process.off("SIGINT", interrupted);
      remove();
    },
  };
}
