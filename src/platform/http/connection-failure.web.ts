// The errors of the standard `fetch` have no code.
import type * as native from "./connection-failure.ts";

export const connectionFailure: typeof native.connectionFailure = () => undefined;
