// gRPC calls without a REST equivalent ask whether their caller may make a similar request, which
// is audited but not served.

import { StatusError } from "../../api/status.ts";
import { type Impersonation, passesAuthorization } from "../auth/impersonation.ts";
import { parseImpersonationHeaders } from "../filters/impersonation.ts";
import type { ErrorReply } from "../http/failure.ts";
import { Reply } from "../http/reply.ts";
import { attributesOf } from "../http/request-info.ts";
import type { Attributes, Grant } from "../model/request.ts";
import type { Api } from "../verbs/api.ts";
import { AUTHORIZATION_ROUTE } from "./route-path.ts";
import { createRoutes, type Routes } from "./routes.ts";

class GrantReply extends Reply {
  readonly grant: Grant;

  constructor(grant: Grant) {
    super(200, {});
    this.grant = grant;
  }
}

export const grantRoutes = (api: Api, impersonation: Impersonation): Routes =>
  createRoutes().all(AUTHORIZATION_ROUTE, async (c) => {
    const incoming = c.env;
    const { state } = incoming;
    const attributes = attributesOf(state.requestInfo, incoming.method, state.user);
    await api.authorizeAttributes(attributes, state.audit);
    const requestedUser = parseImpersonationHeaders(incoming);
    const check = async (other: Attributes): Promise<void> => {
      if (requestedUser)
        await impersonation.authorize({ ...other, user: state.authenticatedUser! }, requestedUser);
      await api.authorizeAttributes(other);
    };
    return new GrantReply({
      user: attributes.user,
      covers: (resource) => passesAuthorization(check, { ...attributes, resource }),
    });
  });

/** The grant in the handler chain's response. Throws a StatusError if there is none. */
export function grantOf(response: Response): Grant {
  if (response instanceof GrantReply) return response.grant;
  throw new StatusError((response as ErrorReply).apiStatus);
}
