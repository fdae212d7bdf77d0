// The Web has no environment variables.
import type * as native from "./godebug.ts";

export const hasGodebug: typeof native.hasGodebug = () => false;
