import { timeout } from "../../api/status.ts";
import { attributesOf } from "../http/request-info.ts";
import type { Api } from "../verbs/api.ts";
import type { Filter } from "./context.ts";

/**
 * Authorizes a non-resource URL. A resource request is authorized with the same
 * `requestInfo.target` by the method of `Api` that serves it, because in-process clients call those
 * methods too.
 */
export const withAuthorization =
  (api: Pick<Api, "authorizeAttributes">): Filter =>
  (c, next) => {
    const { incoming } = c.env;
    const requestInfo = c.get("requestInfo");
    // Its client has got 504 while the request waited in an earlier filter.
    if (c.get("isTimedOut")) throw timeout("request timed out before it was served");
    c.set("isAdmitted", true);
    if (requestInfo.target) return next();
    const attributes = attributesOf(requestInfo, incoming.method, c.get("user"));
    return Promise.resolve(api.authorizeAttributes(attributes, incoming.audit)).then(next);
  };
