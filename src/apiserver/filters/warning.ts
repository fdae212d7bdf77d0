import { Warnings } from "../http/warnings.ts";
import type { Filter } from "./context.ts";

/** Collects the warnings of a request, so that an error response has them too. */
export const withWarningRecorder: Filter = (c, next) => {
  c.set("warnings", new Warnings());
  return next();
};
