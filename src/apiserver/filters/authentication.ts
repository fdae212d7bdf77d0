import { unauthorized } from "../../api/status.ts";
import type { Authenticator } from "../auth/authenticator.ts";
import type { NodeRevocation } from "../auth/node-revocation.ts";
import type { FrontProxy } from "../http/front-proxy.ts";
import type { Incoming } from "../http/incoming.ts";
import type { ApiMetrics } from "../http/metrics.ts";
import { isRead, type RequestInfo } from "../http/request-info.ts";
import { anonymous, type UserInfo } from "../model/request.ts";
import type { Filter } from "./context.ts";

export interface AuthenticationOptions {
  authenticator: Pick<Authenticator, "authenticate">;
  revocation: Pick<NodeRevocation, "check">;
  frontProxy?: FrontProxy | undefined;
  /** Whether requests without credentials are served as system:anonymous. */
  allowsAnonymous: (path: string) => boolean;
}

/** Finds the owner of the request's credentials, or answers 401. */
export function withAuthentication(options: AuthenticationOptions, metrics: ApiMetrics): Filter {
  async function authenticate(incoming: Incoming, { path, target }: RequestInfo): Promise<UserInfo> {
    const { certificate, certificateError } = incoming;
    const user = await options.authenticator.authenticate({
      certificate,
      certificateError,
      authorization: incoming.header("authorization"),
    });
    if (certificate) {
      metrics.observeClientCertificate(certificate);
      const resourceRead = isRead(incoming.method) ? target?.resource : undefined;
      incoming.subscribeToRevocation = options.revocation.check(user, certificate, resourceRead);
    }
    if (user === anonymous && !options.allowsAnonymous(path)) throw unauthorized();
    return user;
  }

  return async (c, next) => {
    const { incoming } = c.env;
    const vouchedFor = incoming.preauthenticatedUser ?? options.frontProxy?.authenticate(incoming);
    c.set("authenticatedUser", vouchedFor ?? (await authenticate(incoming, c.get("requestInfo"))));
    await next();
  };
}

/** Stands in for authentication and impersonation, for a client in this process. */
export const withInProcessUser: Filter = (c, next) => {
  c.set("user", c.env.inProcessUser!);
  return next();
};
