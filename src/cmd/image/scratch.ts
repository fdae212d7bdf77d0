import { type TemporaryDirectory, temporaryDirectory } from "../../platform/temporary-directory.ts";

/** An orderly exit deletes all temporary directories of the process. */
const exit = (signal: NodeJS.Signals): never => process.exit(signal === "SIGINT" ? 130 : 143);

/** A temporary directory for archives. They are large, so a signal removes it too. */
export async function scratchDirectory(): Promise<TemporaryDirectory> {
  const directory = await temporaryDirectory("image");
  process.once("SIGINT", exit).once("SIGTERM", exit);
  return {
    path: directory.path,
    [Symbol.dispose]() {
      process.off("SIGINT", exit).off("SIGTERM", exit);
      directory[Symbol.dispose]();
    },
  };
}
