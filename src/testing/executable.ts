// The path of the compiled kubun executable, for tests and benchmarks that run kubun as a process.
import { join } from "node:path";

/**
 * The test and benchmark runners compile it first. Before a plain `bun test`, run `npm run build`.
 */
export const executable: string = join(import.meta.dirname, "../../dist/kubun");
