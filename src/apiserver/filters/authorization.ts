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
    const { method, state } = c.env;
    if (state.requestInfo.target) return next();
    const attributes = attributesOf(state.requestInfo, method, state.user);
    return Promise.resolve(api.authorizeAttributes(attributes, state.audit)).then(next);
  };
