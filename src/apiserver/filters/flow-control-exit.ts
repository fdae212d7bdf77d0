import { timeout } from "../../api/status.ts";
import type { Filter } from "./context.ts";

/**
 * Follows the filters in which a request can wait. A request whose client has got 504 meanwhile
 * ends here, and any other counts as admitted.
 */
export const withFlowControlExit: Filter = (c, next) => {
  const { state } = c.env;
  if (state.isTimedOut) throw timeout("request timed out before it was served");
  state.isAdmitted = true;
  return next();
};
